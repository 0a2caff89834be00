// SPDX-License-Identifier: BSD-2-Clause

// Package execs remembers the commands of `docker exec`, so that clients can start, resize and inspect them by ID.
package execs

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/pkg/stringid"

	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/jail"
)

const (
	// retention is how long an exec that ended or never started can still be
	// inspected. Docker forgets it after five to ten minutes.
	retention = 10 * time.Minute
	// maxExecs is the maximum number of such execs. Running ones do not count: the
	// process limits of their containers bound them.
	maxExecs = 1024
)

// State is the state of an exec.
type State int

// The states of an exec, in their order.
const (
	Created State = iota
	Running
	Ended
)

// Exec is a copy of an exec's state. Only the registry's methods change the
// original.
type Exec struct {
	ID        string
	Container string // container ID
	Options   container.ExecOptions
	Keys      []byte // detach keys
	State     State
	since     time.Time    // when state was entered
	Process   jail.Process // nil until it runs
	Pid       int
	Code      int           // exit code, once ended
	begun     chan struct{} // closed when the process runs, or could not be started
}

// Registry holds the execs since the daemon's start. The zero value is ready to
// use.
type Registry struct {
	mu  sync.Mutex
	all map[string]*Exec
}

// Add registers a new exec and returns its ID.
func (g *Registry) Add(containerID string, options container.ExecOptions, keys []byte, now time.Time) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.forget(now)
	if g.all == nil {
		g.all = make(map[string]*Exec)
	}
	e := &Exec{ID: stringid.GenerateRandomID(), Container: containerID, Options: options, Keys: keys, since: now, begun: make(chan struct{})}
	g.all[e.ID] = e
	return e.ID
}

// forget drops execs that are not running and are too old or too many.
func (g *Registry) forget(now time.Time) {
	var idle []*Exec
	for id, e := range g.all {
		switch {
		case e.State == Running:
		case now.Sub(e.since) > retention:
			delete(g.all, id)
		default:
			idle = append(idle, e)
		}
	}
	if len(idle) < maxExecs {
		return
	}
	slices.SortFunc(idle, func(a, b *Exec) int { return cmp.Or(a.since.Compare(b.since), cmp.Compare(a.ID, b.ID)) })
	for _, e := range idle[:len(idle)-maxExecs+1] {
		delete(g.all, e.ID)
	}
}

// Get returns a copy of an exec.
func (g *Registry) Get(id string) (Exec, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	e, ok := g.all[id]
	if !ok {
		return Exec{}, false
	}
	return *e, true
}

// AwaitStart waits until an exec has started or ended, and returns it.
func (g *Registry) AwaitStart(ctx context.Context, id string) (Exec, error) {
	e, ok := g.Get(id)
	if !ok {
		return e, NotFound(id)
	}
	if !loop.Wait(ctx, e.begun, -1) {
		return e, errors.New("timeout waiting for exec session ready")
	}
	e, _ = g.Get(id)
	return e, nil
}

// Begin marks an exec as running. Each exec runs once.
func (g *Registry) Begin(id string, now time.Time) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	e, ok := g.all[id]
	switch {
	case !ok:
		return NotFound(id)
	case e.State == Ended:
		return fault.Conflict("exec command %s has already run", id)
	case e.State == Running:
		return fault.Conflict("exec command %s is already running", id)
	}
	e.State, e.since = Running, now
	return nil
}

// SetProcess records the process of a running exec.
func (g *Registry) SetProcess(id string, p jail.Process) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if e, ok := g.all[id]; ok {
		e.Process, e.Pid = p, p.Pid()
		loop.CloseOnce(e.begun)
	}
}

// End records the exit code of an exec.
func (g *Registry) End(id string, code int, now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if e, ok := g.all[id]; ok {
		e.State, e.Code, e.since, e.Process = Ended, code, now, nil
		loop.CloseOnce(e.begun)
	}
}

// Of returns the IDs of a container's execs that have not ended, or nil.
func (g *Registry) Of(containerID string) []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	var ids []string
	for id, e := range g.all {
		if e.Container == containerID && e.State != Ended {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// NotFound returns Docker's error for an unknown exec.
func NotFound(id string) error { return fault.NotFound("No such exec instance: %s", id) }

// Spec returns the exec's options for the runtime.
func (e Exec) Spec() jail.ExecSpec {
	return jail.ExecSpec{Args: e.Options.Cmd, Env: e.Options.Env, Cwd: e.Options.WorkingDir, User: e.Options.User,
		TTY: e.Options.Tty, Privileged: e.Options.Privileged}
}
