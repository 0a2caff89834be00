// SPDX-License-Identifier: BSD-2-Clause

package resolver

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"satld/internal/host/command"
	"satld/internal/host/dnssockets"
	"satld/internal/host/fdmsg"
	"satld/internal/host/priority"
)

// jailTimeout limits the process that opens the sockets.
const jailTimeout = time.Minute

// runInJail runs JailMain, and returns the sockets that it sends. satl-init starts much faster than satld, but it
// may be missing or outdated where programs were copied by hand.
func runInJail(ctx context.Context, self []string, jid int) (sockets, error) {
	if small := command.FindSatlInit(self[0]); small != "" {
		s, err := socketsFrom(ctx, []string{small, dnssockets.JailCommand}, jid)
		if err == nil || errors.Is(err, errTimeLimit) || ctx.Err() != nil {
			return s, err
		}
		slog.Info("satl-init cannot open the sockets of DNS; trying without it", "err", err)
	}
	return socketsFrom(ctx, self, jid)
}

func socketsFrom(ctx context.Context, self []string, jid int) (sockets, error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("socketpair: %w", err)
	}
	theirs := os.NewFile(uintptr(pair[1]), "sockets")
	defer theirs.Close()
	ours, err := fdmsg.Conn(os.NewFile(uintptr(pair[0]), "sockets"))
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

// JailMain opens the sockets in the jail with the given number, and sends them over its standard input.
func JailMain(args []string) error { return dnssockets.JailMain(args) }
