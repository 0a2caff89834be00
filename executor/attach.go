// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"io"

	cerrdefs "github.com/containerd/errdefs"

	"satld/jail"
)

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
