// SPDX-License-Identifier: BSD-2-Clause

package resolver

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"satld/internal/host/bsdsys"
	"satld/internal/host/priority"
)

// jailTimeout limits the process that opens the sockets.
const jailTimeout = time.Minute

// runInJail runs JailMain, and returns the sockets that it sends.
func runInJail(ctx context.Context, self []string, jid int) (sockets, error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("socketpair: %w", err)
	}
	theirs := os.NewFile(uintptr(pair[1]), "sockets")
	defer theirs.Close()
	ours, err := unixConn(os.NewFile(uintptr(pair[0]), "sockets"))
	if err != nil {
		return nil, err
	}
	defer ours.Close()
	ctx, cancel := context.WithTimeoutCause(ctx, jailTimeout, fmt.Errorf("%w of %v", errTimeLimit, jailTimeout))
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, self[0], append(self[1:len(self):len(self)], strconv.Itoa(jid))...)
	cmd.Stdin, cmd.Stderr = theirs, &stderr
	// The jail can see the process, so it inherits no environment. It is too short-lived to gain from threads or garbage collection.
	cmd.Env = []string{"GOGC=off", "GOMAXPROCS=1"}
	if err := priority.RunTool(ctx, cmd); err != nil {
		return nil, fmt.Errorf("%s: %w: %s", cmd, cmp.Or(context.Cause(ctx), err), bytes.TrimSpace(stderr.Bytes()))
	}
	theirs.Close()
	m, err := receive(ours)
	if err != nil {
		return nil, fmt.Errorf("receive sockets from jail %d: %w", jid, err)
	}
	return m.sockets, nil
}

// unixConn replaces the file of a socket by a connection.
func unixConn(f *os.File) (*net.UnixConn, error) {
	defer f.Close()
	c, err := net.FileConn(f)
	if err != nil {
		return nil, err
	}
	if u, ok := c.(*net.UnixConn); ok {
		return u, nil
	}
	return nil, errors.Join(fmt.Errorf("%s is no unix socket", f.Name()), c.Close())
}

// JailMain enters the jail with the given number, which a process cannot leave again. It shortens
// TIME_WAIT, opens sockets there, and sends them over its standard input.
//
// The sockets belong to a child jail that has only Addr. The kernel then lets the container's own
// servers bind 0.0.0.0:53, whatever their user and options (in_pcblookup_local in
// sys/netinet/in_pcb.c). The child is dying once this process has ended, and gone with the sockets.
func JailMain(args []string) error {
	if len(args) != 1 {
		return errors.New("want the number of a jail")
	}
	jid, err := strconv.Atoi(args[0])
	if err != nil {
		return fmt.Errorf("number of the jail: %w", err)
	}
	parent, err := unixConn(os.Stdin)
	if err != nil {
		return err
	}
	if err := bsdsys.EnterJail(jid); err != nil {
		return err
	}
	if err := bsdsys.SetNumber(bsdsys.SegmentLifetime, bsdsys.JailSegmentLifetime); err != nil {
		return err
	}
	if err := bsdsys.AddToLoopback(Addr); err != nil {
		return fmt.Errorf("add %s to lo0: %w", Addr, err)
	}
	if err := bsdsys.EnterNewJail("dns", Addr); err != nil {
		return fmt.Errorf("create child of jail %d: %w", jid, err)
	}
	s, err := listen(netip.AddrPortFrom(Addr, port))
	if err != nil {
		return err
	}
	return send(parent, message{kind: kindSockets, sockets: s})
}
