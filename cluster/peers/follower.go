// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"satld/internal/util/loop"
)

const (
	// readTimeout bounds a read of a directory.
	readTimeout = DirectoryWait + 5*time.Second
	// readRetry is the wait after a manager did not answer.
	readRetry = 500 * time.Millisecond
	// readWarning is how long reads fail until that is a warning, and not just a restart of a manager.
	readWarning = 10 * time.Second
	// leaveTimeout bounds the attempt to leave a manager that is stale, whose reports wait meanwhile.
	leaveTimeout = time.Second
	// leaveInterval is the shortest time between two such attempts.
	leaveInterval = 5 * time.Second
)

// Request asks for a Part.
type Request struct {
	After Cursor
	// Current makes a manager that is stale refuse, because the reader has such a one already.
	Current bool `json:",omitempty"`
	// MinIndex is the Part.Index of the directory that the reader has. A manager whose store is older refuses, unless
	// the leader confirms that store, as after a restore.
	MinIndex uint64 `json:",omitempty"`
}

// Follower follows the directory of one manager for as long as that answers and is not stale.
type Follower struct {
	// Select returns the address of any manager but the given ones.
	Select func(except ...string) (string, error)
	// Ask calls Directory.ReadAfter on a manager.
	Ask func(ctx context.Context, addr string, r Request) (Part[Item], error)
	// OnChange gets each change, which leads from one point of a manager's store to another. The
	// first one is the whole directory.
	OnChange func(change Items)
	Log      *slog.Logger

	current atomic.Bool

	have    Items // nil before the first change
	manager string
	cursor  Cursor
	parts   Items     // read so far, while more follow
	whole   bool      // parts are those of a whole directory
	stale   bool      // according to the manager's last answer
	left    time.Time // of the last attempt to leave a stale manager
}

// Current reports whether the last read has succeeded, on a manager that is not stale.
func (f *Follower) Current() bool { return f.current.Load() }

// Run follows the directory until ctx is done. While no manager answers, the last one remains valid.
func (f *Follower) Run(ctx context.Context) error {
	var failing time.Time // since when
	for warned := false; ; {
		err := f.read(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if f.current.Store(err == nil && !f.stale); err == nil {
			if warned {
				f.Log.Info("the directory of a manager can be read again")
			}
			failing, warned = time.Time{}, false
			continue
		}
		if failing.IsZero() {
			failing = time.Now()
		}
		if time.Since(failing) >= readWarning && !warned {
			warned = true
			f.Log.Warn("cannot read the directory of any manager: routes to other nodes may be out of date", "since", failing, "err", err)
		} else {
			f.Log.Debug("cannot read the directory of a manager", "err", err)
		}
		loop.Sleep(ctx, readRetry)
	}
}

// read makes one read.
func (f *Follower) read(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	if f.stale && time.Since(f.left) >= leaveInterval && f.leave(ctx) {
		return nil
	}
	if f.manager == "" {
		if f.manager, err = f.Select(); err != nil {
			return err
		}
	}
	addr := f.manager
	part, err := f.Ask(ctx, addr, Request{After: f.cursor})
	if err == nil {
		f.take(part)
		return nil
	}
	f.manager, f.stale = "", false
	return fmt.Errorf("manager %s: %w", addr, err)
}

// leave changes to another manager, and reports whether it found one that is not stale.
func (f *Follower) leave(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	f.left = time.Now()
	other, err := f.Select(f.manager)
	if err != nil {
		return false // there is no other
	}
	part, err := f.Ask(ctx, other, Request{Current: true})
	if err != nil {
		f.Log.Debug("cannot leave a manager that may be out of date", "manager", f.manager, "other", other, "err", err)
		return false
	}
	f.manager = other
	f.take(part)
	return true
}

func (f *Follower) take(p Part[Item]) {
	f.cursor, f.stale = p.Next, p.Stale
	if p.Whole || f.parts == nil {
		f.parts, f.whole = make(Items, len(p.Items)), p.Whole
	}
	for _, item := range p.Items {
		f.parts[item.Key] = item.Value
	}
	if p.More {
		return
	}
	if f.whole {
		f.parts.Replacing(f.have)
	}
	f.pass(f.parts)
	f.parts = nil
}

// pass passes on what a change changes.
func (f *Follower) pass(change Items) {
	first := f.have == nil
	if first {
		f.have = make(Items, len(change))
	}
	keepContainers(change, f.have)
	if f.have.Apply(change); first || len(change) > 0 {
		f.OnChange(change)
	}
}
