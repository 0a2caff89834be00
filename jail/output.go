// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/containerd/errdefs"

	"satld/internal/util/loop"
	"satld/jail/logfile"
	"satld/jail/shim"
)

// output provides the output of containers, live and from their logs, and connects their stdin
// and terminals. The shim writes the logs and reports new output.
type output struct {
	dir  logDirs
	shim *shimLink
}

// follower waits for more output of a container.
type follower struct {
	output *output
	id     string
	more   <-chan struct{} // receives when there is more; closed when the shim ends
	done   bool            // the container has ended and its log is complete
	run    shim.Init       // the first process of the run that is followed
	// reads is the segment that the caller reads, or 0 if it can miss output when the log rotates.
	reads   int
	advance func(segment int)
}

// follow returns a follower for a container. See follower.reads.
func (o *output) follow(ctx context.Context, id string, reads int) (*follower, error) {
	f := &follower{output: o, id: id, reads: reads}
	return f, f.connect(ctx)
}

// connect subscribes to the shim's reports of new output.
func (f *follower) connect(ctx context.Context) error {
	const interval = 20 * time.Millisecond
	for ctx.Err() == nil {
		run, live, err := f.output.dir.Live(f.id)
		if errdefs.IsNotFound(err) { // the next run has replaced this one; a shared log is still there
			f.done = true
			return nil
		}
		if err != nil {
			return err
		}
		if live && f.run.Pid != 0 && (run.Pid != f.run.Pid || run.Ticks != f.run.Ticks) {
			f.done = true // the container was restarted in the meantime
			return nil
		}
		if live {
			f.run = run
		}
		holder := f.output.shim.holder(ctx, f.id)
		more, advance, held, err := holder.Follow(ctx, f.id, f.reads)
		if err == nil && (held || !live) {
			f.more, f.advance, f.done = more, advance, !held
			return nil
		}
		// If the shim does not hold a live container, that has just ended, or a new shim
		// has not taken it over yet. Check again.
		if shimErr, _ := holder.Unavailable(); err != nil && shimErr != nil {
			return err
		}
		loop.Sleep(ctx, interval)
	}
	return ctx.Err()
}

// read passes the log to each, until the container has ended and the log is complete.
func (f *follower) read(ctx context.Context, r *logfile.Reader, each func(logfile.Piece) error) error {
	report := func(p logfile.Piece) error {
		if n := r.Position().Segment; f.reads > 0 && n > f.reads && !f.done {
			f.reads = n
			f.advance(n)
		}
		return each(p)
	}
	for {
		if err := readAvailable(ctx, r, report); err != nil || f.done {
			return err
		}
		select {
		case _, open := <-f.more:
			if open {
				continue
			}
			if err := f.connect(ctx); err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// readAvailable passes the current content of the log, or of its snapshot, to each.
func readAvailable(ctx context.Context, r *logfile.Reader, each func(logfile.Piece) error) error {
	for ctx.Err() == nil {
		p, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := each(p); err != nil {
			return err
		}
	}
	return ctx.Err()
}
