// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"net/rpc"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"sync"
	"time"

	"satld/cluster/peers"
	"satld/internal/util/loop"
	"satld/traffic"
	"satld/traffic/redirect"
)

// crewCommand makes this program a Crew.
const crewCommand = "crew"

// Crew is a process with some workers that poll all others. One process cannot hold both ends of that many
// connections, and each of its garbage collections would stall the whole cluster. Its parent calls the exported
// methods with net/rpc.
type Crew struct {
	ctx   context.Context
	limit time.Duration // of each wait
	fleet fleet
}

// runCrew answers calls on the standard input and output until they are closed.
func runCrew(ctx context.Context) error {
	runtime.GOMAXPROCS(1) // there are more crews than cores, so more threads would only wake each other
	server := rpc.NewServer()
	if err := server.Register(&Crew{ctx: ctx}); err != nil {
		return err
	}
	server.ServeConn(pipes{os.Stdin, os.Stdout})
	return nil
}

type pipes struct {
	io.Reader
	io.WriteCloser
}

// crewProcess is a Crew as its parent sees it.
type crewProcess struct {
	*rpc.Client
	cmd *exec.Cmd
}

// startCrew starts a crew without workers. It ends with ctx, and the caller must wait for that.
func startCrew(ctx context.Context) (*crewProcess, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, self, crewCommand)
	cmd.Stderr = os.Stderr
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return &crewProcess{rpc.NewClient(pipes{out, in}), cmd}, nil
}

// Joining is the argument of Crew.Join.
type Joining struct {
	Addr, Token    string
	First, Workers int
	Poll, Limit    time.Duration
}

// Join starts the workers. They poll only one node at a time: with the default, the
// TLS handshakes of all first polls would share this machine's CPUs, run out of time, and begin again.
func (c *Crew) Join(j Joining, _ *struct{}) error {
	observe := peers.DefaultSettings()
	observe.Interval, observe.Concurrency = j.Poll, 1
	c.limit, c.fleet.first, c.fleet.observe = j.Limit, j.First, &observe
	return c.fleet.register(c.ctx, invitation{j.Addr, j.Token}, work{nodes: j.Workers, limit: j.Limit})
}

// Follow makes the workers read a manager's directory, and so poll the others.
func (c *Crew) Follow(manager string, _ *struct{}) error { return c.fleet.follow(manager, c.limit) }

// FailedSessions counts the sessions of the workers that have failed.
func (c *Crew) FailedSessions(_ struct{}, n *int64) error {
	*n = c.fleet.failed.Load()
	return nil
}

// Verdict is the argument of Crew.Judge.
type Verdict struct {
	Worker, Task int // the latter may be any number
	Healthy      bool
}

// Judged is a verdict that a worker has reached.
type Judged struct {
	At       time.Time
	Pool     redirect.Key
	Endpoint netip.AddrPort
	Healthy  bool
}

// Judge makes a task healthy or unhealthy, as the executor does.
func (c *Crew) Judge(v Verdict, j *Judged) error {
	w := c.fleet.workers[v.Worker]
	own, _ := w.table.LocalBackends()
	if len(own) == 0 {
		return errors.New("a worker has no task")
	}
	b := own[v.Task%len(own)]
	b.Serving, b.Unhealthy = v.Healthy, !v.Healthy
	*j = Judged{time.Now(), b.Ports[0].Key(), netip.AddrPortFrom(b.Endpoints[0].Addr, b.Ports[0].Target), v.Healthy}
	return w.table.Put(c.fleet.ctx, b)
}

// AwaitVerdict waits until the pools of all workers reflect a verdict, and returns when the last ones did.
func (c *Crew) AwaitVerdict(j Judged, last *time.Time) error {
	return c.awaitFilters(last, func(r redirect.Rules) bool { return slices.Contains(r.Endpoints(j.Pool), j.Endpoint) == j.Healthy })
}

// AwaitTasks waits until the pools of all workers have so many tasks.
func (c *Crew) AwaitTasks(tasks int, last *time.Time) error {
	return c.awaitFilters(last, func(r redirect.Rules) bool {
		n := 0
		for _, p := range r.Pools {
			if !p.Key().IPv6() {
				n += len(p.Endpoints)
			}
		}
		return n == tasks
	})
}

// awaitFilters waits until the rules of all workers meet a condition, and sets when the last of them were applied.
func (c *Crew) awaitFilters(last *time.Time, met func(redirect.Rules) bool) error {
	ctx, cancel := context.WithTimeout(c.fleet.ctx, c.limit)
	defer cancel()
	for i, w := range c.fleet.workers {
		at, err := w.filter.await(ctx, met)
		if err != nil {
			return fmt.Errorf("wait for the pools of worker%d: %w", c.fleet.first+i, err)
		}
		*last = loop.Later(*last, at)
	}
	return nil
}

// recorder is a packet filter that only notes what it was given, and when.
type recorder struct {
	traffic.NoRedirector

	mu      sync.Mutex
	rules   redirect.Rules
	at      time.Time
	changed loop.Signal
}

// Apply implements traffic.Redirector.
func (r *recorder) Apply(_ context.Context, rules redirect.Rules) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rules, r.at = rules, time.Now()
	r.changed.Notify()
	return nil
}

// await waits for rules that meet a condition, and returns when they were applied.
func (r *recorder) await(ctx context.Context, met func(redirect.Rules) bool) (time.Time, error) {
	for {
		r.mu.Lock()
		ok, at, changed := met(r.rules), r.at, r.changed.Next()
		r.mu.Unlock()
		if ok {
			return at, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return at, context.Cause(ctx)
		}
	}
}
