// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"satld/internal/host/unixsock"
	"satld/jail/reap"
)

// ReadyEnv names the file descriptor on which a starting shim reports to its parent: "ok" when
// it listens, or else the error.
const ReadyEnv = "SATL_SHIM_READY_FD"

// InJailFlag makes the command enter a jail, tune its network stack and end. This needs a separate
// process, because a process cannot leave a jail.
const InJailFlag = "--in-jail"

// Main implements `satld shim --state-dir DIR`. It returns when the shim has ended. Either guest may be nil.
// The second one forwards published ports. While it is busy, the shim stays when a daemon asks it to end,
// but not when ctx ends.
func Main(ctx context.Context, args []string, guest, ports Guest) error {
	fs := flag.NewFlagSet("shim", flag.ContinueOnError)
	dir := fs.String("state-dir", "", "state directory of the containers")
	generation := fs.String(strings.TrimPrefix(GenerationFlag, "--"), "", "name that distinguishes this shim from others in the state directory")
	jid := fs.Int(strings.TrimPrefix(InJailFlag, "--"), 0, "enter this jail instead of running the shim")
	if err := fs.Parse(args); err != nil {
		return err
	}
	if *jid > 0 {
		return tuneJail(*jid)
	}
	if *dir == "" || fs.NArg() > 0 || strings.Contains(*generation, "/") {
		return errors.New("usage: shim --state-dir DIR [--generation NAME]")
	}
	slog.SetDefault(slog.New(slog.NewTextHandler(os.Stderr, nil))) // the daemon redirects stderr to Dir.ShimLog
	debug.SetGCPercent(25)
	// Catch these signals instead of ignoring them: containers would inherit SIG_IGN.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGPIPE, syscall.SIGTERM)
	ready := reporter()
	if err := run(ctx, Dir(*dir), Generation(*generation), guest, ports, func() { ready("ok") }); err != nil {
		ready(err.Error())
		return err
	}
	return nil
}

// reporter returns a function that sends the first text to the parent; see ReadyEnv.
func reporter() func(text string) {
	var fd uintptr
	if _, err := fmt.Sscan(os.Getenv(ReadyEnv), &fd); err != nil {
		return func(string) {}
	}
	os.Unsetenv(ReadyEnv)
	unix.CloseOnExec(int(fd))
	f := os.NewFile(fd, "ready")
	return func(text string) {
		_, _ = f.WriteString(text) // fails after the first time, as f is closed
		f.Close()
	}
}

// run runs the shim. It calls ready when it listens, and returns when it has ended.
func run(ctx context.Context, dir Dir, g Generation, guest, ports Guest, ready func()) error {
	lock, err := os.OpenFile(dirFile(dir, g.lockName()), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return fmt.Errorf("shim: %w", err)
	}
	defer lock.Close()
	if err := takeLock(lock, 2*time.Second); err != nil {
		return fmt.Errorf("shim: another one runs in %s: %w", dir, err)
	}
	if err := reap.Become(); err != nil {
		return fmt.Errorf("shim: become the parent of orphans: %w", err)
	}
	s := newServer(dir, g)
	s.guest, s.ports = guest, ports
	children := make(chan os.Signal, 16)
	signal.Notify(children, syscall.SIGCHLD)
	go s.reaper.run(children)
	s.adoptAll()
	l, err := listenPrivately(dir, g)
	if err != nil {
		return fmt.Errorf("shim: listen in %s: %w", dir, err)
	}
	ready()
	debug.FreeOSMemory()                        // what only the start needed
	stop := context.AfterFunc(ctx, s.terminate) // SIGTERM
	defer stop()
	s.serve(l)
	os.Remove(dirFile(dir, g.socketName()))
	return nil
}

// listenPrivately creates the shim's socket, for its own user only. The caller holds the
// lock, so an existing socket belongs to an earlier shim.
func listenPrivately(dir Dir, g Generation) (net.Listener, error) {
	os.Remove(dirFile(dir, g.socketName()))
	defer unix.Umask(unix.Umask(0o177))
	l, err := unixsock.Listen(string(dir), g.socketName())
	if err != nil {
		return nil, err
	}
	l.SetUnlinkOnClose(false)
	return l, nil
}

func dirFile(d Dir, name string) string { return string(d) + "/" + name }

// takeLock locks f. It waits up to limit, because an earlier shim may be about to end.
func takeLock(f *os.File, limit time.Duration) error {
	deadline := time.Now().Add(limit)
	for {
		err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err == nil || time.Now().After(deadline) {
			return err
		}
		time.Sleep(20 * time.Millisecond)
	}
}
