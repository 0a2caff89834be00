// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"

	"satld/internal/host/priority"
	"satld/internal/util/loop"
	"satld/jail/shim"
)

const (
	shimStartLimit = 20 * time.Second // bounds the start of a shim
	shimEndLimit   = 5 * time.Second  // bounds the wait for a shim that is ending
)

// shimLink sends requests to the node's shim, and starts one if none runs. That shim runs
// the daemon's own program, and gets all new containers.
type shimLink struct {
	*shim.Client
	generation shim.Generation
	earlier    map[shim.Generation]*earlierShim // constant after open
	dir        shim.Dir
	argv       []string  // starts the shim
	changes    *notifier // told when a container may have ended
	log        *slog.Logger
	starting   sync.Mutex // held while a shim is started
}

func newShimLink(cfg Config, dir shim.Dir, changes *notifier) *shimLink {
	g := *cfg.generation
	return &shimLink{
		Client: shim.NewClient(dir, g, cfg.ShimTimeout), generation: g, earlier: make(map[shim.Generation]*earlierShim),
		dir: dir, argv: append(cfg.shimCommand(), "--state-dir", string(dir), shim.GenerationFlag, string(g)),
		changes: changes, log: cfg.Logger,
	}
}

// open starts the shim unless one runs. It returns nil if the shim does not respond: it may do
// so later, and until then requests fail.
func (l *shimLink) open(ctx context.Context) error {
	if err := l.findEarlier(ctx); err != nil {
		return err
	}
	err := l.ensure(ctx)
	if errors.Is(err, shim.ErrNotResponding) {
		l.MarkUnavailable(err)
		l.changed(err)
		return nil
	}
	if err != nil {
		return err
	}
	l.restoreRecords(ctx, l.Client)
	return nil
}

func (l *shimLink) restoreRecords(ctx context.Context, c *shim.Client) {
	// An older shim does not support RestoreRecords.
	if err := c.RestoreRecords(ctx); err != nil && !shim.IsKind(err, shim.KindUnsupported) {
		l.log.Warn("cannot restore lost records of running containers", "err", err)
	}
}

// changed logs that the shim no longer responds, or that it responds again if why is nil. It
// wakes all waiters, because they detect an exit differently without a shim.
func (l *shimLink) changed(why error) {
	if why != nil {
		l.log.Error("shim not responding", "err", why)
	} else {
		l.log.Info("shim responding again")
	}
	l.changes.notifyAll()
}

// listen receives the shim's events until ctx is done, and starts another shim if it dies. It
// calls listening whenever events begin to arrive.
func (l *shimLink) listen(ctx context.Context, listening func()) {
	const minWait, maxWait = 10 * time.Millisecond, 5 * time.Second
	var gone time.Time // when the shim died; zero while one runs
	for wait := minWait; ctx.Err() == nil; {
		err := l.Events(ctx, func() {
			wait, gone = minWait, time.Time{}
			listening()
			if l.MarkAvailable() {
				l.changed(nil)
			}
			l.changes.notifyAll() // containers may have ended unnoticed
		}, l.changes.notify)
		if ctx.Err() != nil {
			return
		}
		if gone.IsZero() {
			gone = time.Now()
		}
		l.log.Warn("shim ended: starting another", "err", err)
		if err := l.ensure(ctx); err != nil && ctx.Err() == nil {
			l.log.Error("cannot start shim", "err", err)
			wait = loop.Double(wait, minWait, maxWait)
			if time.Since(gone) > l.Timeout() && l.MarkUnavailable(fmt.Errorf("no shim is running and none can be started: %w", err)) {
				l.changes.notifyAll()
			}
		}
		loop.Sleep(ctx, wait)
	}
}

// ensure starts a shim unless one responds.
func (l *shimLink) ensure(ctx context.Context) error {
	l.starting.Lock()
	defer l.starting.Unlock()
	ctx, cancel := context.WithTimeout(ctx, shimStartLimit)
	defer cancel()
	if why, _ := l.Unavailable(); errors.Is(why, shim.ErrNotResponding) {
		return why
	}
	_, _, err := l.Hello(ctx)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, shim.ErrNotResponding):
		return err
	case shim.IsKind(err, shim.KindUnsupported):
		return fmt.Errorf("the running shim has an incompatible version; stop the containers, then the shim: %w", err)
	case ctx.Err() != nil:
		// The shim may be running. A second one would wait for its lock and
		// replace it when it ends.
		return fmt.Errorf("ask the shim: %w", ctx.Err())
	}
	if err := l.spawn(ctx); err != nil {
		return fmt.Errorf("start the shim: %w", err)
	}
	return nil
}

// spawn starts a shim in a session of its own and waits until it is ready.
func (l *shimLink) spawn(ctx context.Context) error {
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	defer r.Close()
	log, err := os.OpenFile(l.dir.ShimLog(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		w.Close()
		return err
	}
	cmd := exec.Command(l.argv[0], l.argv[1:]...)
	cmd.Env = append(os.Environ(), shim.ReadyEnv+"=3")
	cmd.Stdout, cmd.Stderr = log, log
	cmd.ExtraFiles = []*os.File{w}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Dir = "/"
	err = cmd.Start()
	w.Close()
	log.Close()
	if err != nil {
		return err
	}
	go func() { _ = cmd.Wait() }() // reaps it if it ends before the daemon
	if err := priority.Restore(cmd.Process.Pid); err != nil {
		slog.Warn("cannot raise the priority of the shim", "err", err)
	}
	stop := context.AfterFunc(ctx, func() { _ = r.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	answer, err := io.ReadAll(r)
	if string(answer) == "ok" {
		return nil
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("%s ended before it was ready: %s%v", strings.Join(l.argv, " "), answer, err)
}

// call makes a request. If no shim runs it starts one and repeats the request.
func (l *shimLink) call(ctx context.Context, request func() error) error {
	err := request()
	if !errors.Is(err, shim.ErrNoShim) {
		return err
	}
	if err := l.ensure(ctx); err != nil {
		return err
	}
	return request()
}

// retry is like call, for idempotent requests: it also repeats a request if the shim died
// during it.
func (l *shimLink) retry(ctx context.Context, request func() error) error {
	err := l.call(ctx, request)
	if err == nil || errors.As(err, new(*shim.Error)) || ctx.Err() != nil {
		return err
	}
	return l.call(ctx, request)
}

// quit asks all shims to end, and reports whether they did. Those that hold containers do not.
func (l *shimLink) quit(ctx context.Context) (ended bool, err error) {
	ended, err = l.quitOne(ctx, l.Client, l.generation)
	for g, e := range l.earlier {
		if !l.dir.Runs(g) {
			continue
		}
		gone, quitErr := l.quitOne(ctx, e.Client, g)
		if quitErr != nil && l.awaitEnd(ctx, g) { // attend had already asked it
			continue
		}
		ended, err = ended && gone, errors.Join(err, quitErr)
	}
	return ended, err
}

func (l *shimLink) quitOne(ctx context.Context, c *shim.Client, g shim.Generation) (ended bool, err error) {
	busy, err := c.Quit(ctx)
	if errors.Is(err, shim.ErrNotResponding) {
		l.log.Warn("leaving unresponsive shim running", "err", err)
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("end the shim: %w", err)
	}
	return !busy && l.awaitEnd(ctx, g), nil
}

// awaitEnd reports whether a shim ends within shimEndLimit.
func (l *shimLink) awaitEnd(ctx context.Context, g shim.Generation) bool {
	ctx, cancel := context.WithTimeout(ctx, shimEndLimit)
	defer cancel()
	return loop.Until(ctx, 2*time.Millisecond, func() bool { return !l.dir.Runs(g) })
}
