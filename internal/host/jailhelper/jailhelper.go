// SPDX-License-Identifier: BSD-2-Clause

// Package jailhelper opens sockets in the network stack of a jail. Only a process inside can do that, and it
// cannot leave again, so a helper enters the jail and sends the sockets back (dnssockets.JailMain).
package jailhelper

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"satld/internal/host/command"
	"satld/internal/host/dnssockets"
	"satld/internal/host/fdmsg"
	"satld/internal/host/priority"
)

// timeLimit limits the helper.
const timeLimit = time.Minute

// ErrTimeLimit is the cause of a helper that was killed because it took too long.
var ErrTimeLimit = errors.New("not done within the time limit")

// Run runs the helper with some arguments, and returns the sockets that it sends. self is the command line with
// which satld is the helper. satl-init starts much faster, but it may be missing or outdated where programs were
// copied by hand.
func Run(ctx context.Context, self []string, args ...string) ([]int, error) {
	if small := command.FindSatlInit(self[0]); small != "" {
		sockets, err := run(ctx, slices.Concat([]string{small, dnssockets.JailCommand}, args))
		if err == nil || errors.Is(err, ErrTimeLimit) || ctx.Err() != nil {
			return sockets, err
		}
		slog.Info("satl-init cannot open sockets in a jail; trying without it", "err", err)
	}
	return run(ctx, slices.Concat(self, args))
}

func run(ctx context.Context, argv []string) ([]int, error) {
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
	ctx, cancel := context.WithTimeoutCause(ctx, timeLimit, fmt.Errorf("%w of %v", ErrTimeLimit, timeLimit))
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...) //nolint:gosec // it is satld's own program
	cmd.Stdin, cmd.Stderr = theirs, &stderr
	// The jail can see the process, so it inherits no environment. It is too short-lived to gain from threads or garbage collection.
	cmd.Env = []string{"GOGC=off", "GOMAXPROCS=1"}
	if err := priority.RunTool(ctx, cmd); err != nil {
		return nil, fmt.Errorf("%s: %w: %s", cmd, cmp.Or(context.Cause(ctx), err), bytes.TrimSpace(stderr.Bytes()))
	}
	if err := theirs.Close(); err != nil {
		return nil, err
	}
	var all fdmsg.Message
	for {
		m, err := fdmsg.Receive(ours)
		if errors.Is(err, io.EOF) && len(all.FDs) > 0 {
			return all.FDs, nil
		}
		if err != nil {
			all.Close()
			return nil, fmt.Errorf("receive sockets from %s: %w", cmd, err)
		}
		all.FDs = append(all.FDs, m.FDs...)
	}
}
