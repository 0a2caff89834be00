// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// A socketSource is a testapp in a jail that creates sockets for the tests. A thread cannot visit a
// jail as it can a network namespace, but a socket stays in the network stack of its creator.
type socketSource struct {
	mu   sync.Mutex
	conn *os.File
}

// socketSources maps the name of a namespace to its *socketSource.
var socketSources sync.Map

// startSocketSource runs testapp with the command argv until the test ends.
func startSocketSource(t *testing.T, ns string, argv ...string) {
	t.Helper()
	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	must(t, err)
	ours, theirs := os.NewFile(uintptr(ends[0]), ns), os.NewFile(uintptr(ends[1]), ns)
	defer theirs.Close()
	cmd := exec.Command(argv[0], append(argv[1:], "sockets")...)
	cmd.Stdin, cmd.Stderr = theirs, os.Stderr
	must(t, cmd.Start())
	var ended sync.WaitGroup
	ended.Go(func() { _ = cmd.Wait() }) // it may be killed with its jail, which a zombie would keep dying
	socketSources.Store(ns, &socketSource{conn: ours})
	t.Cleanup(func() {
		socketSources.Delete(ns)
		ours.Close()
		ended.Wait()
	})
}

// replace turns a new socket into one of the jail. network is tcp4, tcp6, udp4 or udp6.
func (s *socketSource) replace(fd uintptr, network string) error {
	family, kind := byte(unix.AF_INET), byte(unix.SOCK_STREAM)
	if strings.HasSuffix(network, "6") {
		family = unix.AF_INET6
	}
	if strings.HasPrefix(network, "udp") {
		kind = unix.SOCK_DGRAM
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, err := s.conn.Write([]byte{family, kind}); err != nil {
		return err
	}
	control := make([]byte, unix.CmsgSpace(4))
	_, n, _, _, err := unix.Recvmsg(int(s.conn.Fd()), make([]byte, 1), control, unix.MSG_CMSG_CLOEXEC)
	if err != nil {
		return err
	}
	messages, err := unix.ParseSocketControlMessage(control[:n])
	if len(messages) == 0 {
		return errors.Join(fmt.Errorf("jail %s has sent no socket", s.conn.Name()), err)
	}
	received, err := unix.ParseUnixRights(&messages[0])
	if err != nil {
		return err
	}
	defer unix.Close(received[0])
	return unix.Dup3(received[0], int(fd), unix.O_CLOEXEC)
}

func (freeBSD) dial(ctx context.Context, ns, network, addr string) (net.Conn, error) {
	source, found := socketSources.Load(ns)
	if !found {
		return nil, fmt.Errorf("namespace %s does not exist", ns)
	}
	d := net.Dialer{Control: func(network, _ string, c syscall.RawConn) error {
		var replaceErr error
		err := c.Control(func(fd uintptr) { replaceErr = source.(*socketSource).replace(fd, network) })
		return errors.Join(err, replaceErr)
	}}
	return d.DialContext(ctx, network, addr)
}
