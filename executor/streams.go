// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"

	"satld/internal/util/fault"
	"satld/jail"
)

// Wait returns a channel that receives how the container ended, once the condition is met. A
// container that its restart policy starts again has ended all the same.
func (a *containerAPI) Wait(ctx context.Context, ref string, condition container.WaitCondition) (<-chan WaitResult, error) {
	c, err := a.registry.find(ref)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	run := runToAwait{c.rec.State, c.began, c.done, c.exit}
	c.mu.Unlock()
	var until func() (code int, err error)
	switch condition {
	case "", container.WaitConditionNotRunning:
		until = func() (int, error) { return c.record().ExitCode, nil }
		if run.state.Up() {
			until = func() (int, error) { return a.awaitExit(ctx, c, run) }
		}
	case container.WaitConditionNextExit:
		until = func() (int, error) { return a.awaitExit(ctx, c, run) }
	case container.WaitConditionRemoved:
		until = func() (int, error) {
			err := a.awaitRemoval(ctx, c)
			return c.record().ExitCode, err
		}
	default:
		return nil, fault.Invalid("invalid wait condition %q", condition)
	}
	out := make(chan WaitResult, 1)
	go func() {
		code, err := until()
		out <- WaitResult{ExitCode: code, Err: err}
	}()
	return out, nil
}

// runToAwait is what a client that waits for the end of a run needs of it. If the container is not
// live, that is the next run.
type runToAwait struct {
	state State
	began chan struct{}
	done  chan struct{}
	exit  *runExit
}

// awaitExit waits for the end of a run and returns its exit code.
func (a *containerAPI) awaitExit(ctx context.Context, c *Container, run runToAwait) (code int, err error) {
	await := func(ch <-chan struct{}) error {
		select {
		case <-ch:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-a.bg.ctx.Done():
			return errDaemonStopping
		}
	}
	if !run.state.Live() { // `start -a` waits before it starts the container
		if err := await(run.began); err != nil {
			return 0, err
		}
		c.mu.Lock()
		run.state, run.done, run.exit, code = c.rec.State, c.done, c.exit, c.rec.ExitCode
		c.mu.Unlock()
		if !run.state.Live() { // it has ended already, or could not start
			return code, nil
		}
	}
	if err := await(run.done); err != nil {
		return 0, err
	}
	return run.exit.code, nil
}

var errDaemonStopping = errors.New("the daemon is stopping; the container keeps running")

// removalTimeout is how long a client waits for the automatic removal of an ended container to
// begin. A jail may take that long to die.
const removalTimeout = 3 * time.Minute

// awaitRemoval waits until a container is removed. It returns an error if the removal takes
// too long.
func (a *containerAPI) awaitRemoval(ctx context.Context, c *Container) error {
	var since State
	var late <-chan time.Time
	for {
		rec, changed := c.watch()
		if rec.State != since {
			since, late = rec.State, nil
			switch {
			case rec.State == Dead:
				late = time.After(killTimeout)
			case rec.State == Exited && rec.HostConfig != nil && rec.HostConfig.AutoRemove:
				late = time.After(removalTimeout)
			}
		}
		select {
		case <-c.gone:
			return nil
		case <-changed:
		case <-late:
			return fmt.Errorf("container not removed yet; still retrying: %s", cmp.Or(c.record().Error, rec.State.String()))
		case <-ctx.Done():
			return ctx.Err()
		case <-a.bg.ctx.Done():
			return errDaemonStopping
		}
	}
}

// Logs calls each for every line of a container's output that q selects.
func (a *containerAPI) Logs(ctx context.Context, ref string, q jail.LogQuery, each func(jail.LogLine) error) error {
	c, err := a.registry.find(ref)
	if err != nil {
		return err
	}
	defer c.addReader()()
	c.mu.Lock()
	began, ran := c.began, !c.rec.Started.IsZero()
	c.mu.Unlock()
	q.Log = c.id
	if q.Follow && !ran { // while it is being started, the runtime takes its empty log for complete
		select {
		case <-began:
		case <-c.gone: // it may have run before
		case <-ctx.Done():
			return ctx.Err()
		}
		q.Tail = -1 // all its lines are new
	}
	if err = a.runtime.Logs(ctx, c.runtimeID(), q, each); cerrdefs.IsNotFound(err) {
		return nil // it has never run
	}
	return err
}

// Resize sets the size of the container's terminal, in characters.
func (a *containerAPI) Resize(ctx context.Context, ref string, width, height uint16) error {
	c, err := a.findLive(ref)
	if err != nil {
		return err
	}
	if !c.record().Config.Tty {
		return nil // as in Docker: there is nothing to resize
	}
	return a.runtime.Resize(ctx, c.runtimeID(), width, height)
}

// addReader keeps the container's output until done is called, even if the container is removed.
func (c *Container) addReader() (done func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.readers++; c.readers == 1 {
		c.readersGone = make(chan struct{})
	}
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.readers--; c.readers == 0 {
			close(c.readersGone)
		}
	}
}

// beingRead reports whether clients read the container's output. If so, done is closed when the
// last one has finished.
func (c *Container) beingRead() (done <-chan struct{}, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.readersGone, c.readers > 0
}

// AttachOptions describes an attach to the streams of a container.
type AttachOptions struct {
	Stdin          io.Reader // nil: no input
	Stdout, Stderr io.Writer // nil: not wanted
	Logs           bool      // begin with all earlier output
	// Seen is the container as the client knew it when it sent the request. The attach misses no
	// output of a run that began later, even if it is over already.
	Seen Snapshot
}

// Attach connects a client to the container's streams until the container ends. If the container
// is not running, Attach waits for the next run: `run` attaches before it starts the container.
func (a *containerAPI) Attach(ctx context.Context, ref string, o AttachOptions) error {
	c, err := a.registry.find(ref)
	if err != nil {
		return err
	}
	defer c.addReader()()
	c.mu.Lock()
	rec, began := c.rec, c.began
	c.mu.Unlock()
	attach := func(from jail.OutputFrom) error {
		if from == jail.FromStart && o.Logs {
			from = jail.FromLog
		}
		err := a.runtime.Attach(ctx, c.runtimeID(), from, o.Stdin, o.Stdout, o.Stderr)
		if cerrdefs.IsNotFound(err) { // the start failed, and reported the error
			return nil
		}
		return err
	}
	switch {
	case !rec.Started.Equal(o.Seen.Started) || rec.State.Live() && o.Logs:
		return attach(jail.FromStart)
	case rec.State.Live():
		return attach(jail.FromNow)
	}
	if o.Logs {
		if err := a.replay(ctx, c, o); err != nil {
			return err
		}
		o.Logs = false
	}
	c.attaching.Add(1)
	defer c.attaching.Add(-1)
	select {
	case <-began:
	case <-c.gone: // it may have run before
	case <-ctx.Done():
		return ctx.Err()
	case <-a.bg.ctx.Done():
		return errDaemonStopping
	}
	if c.record().Started.Equal(rec.Started) {
		return nil // it was not started
	}
	return attach(jail.FromStart)
}

// replay copies the output of a container's earlier runs to a client.
func (a *containerAPI) replay(ctx context.Context, c *Container, o AttachOptions) error {
	q := jail.LogQuery{Log: c.id, Stdout: o.Stdout != nil, Stderr: o.Stderr != nil}
	if !q.Stdout && !q.Stderr {
		return nil
	}
	err := a.runtime.Logs(ctx, c.runtimeID(), q, func(l jail.LogLine) error {
		w := o.Stdout
		if l.Stream == "stderr" {
			w = o.Stderr
		}
		_, err := w.Write(l.Line)
		return err
	})
	if cerrdefs.IsNotFound(err) { // it has never run
		return nil
	}
	return err
}
