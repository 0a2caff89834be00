// SPDX-License-Identifier: BSD-2-Clause

package apps

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"satld/api/satl"
	"satld/internal/model/condition"
)

const (
	// period is the time between two passes over all applications.
	period = 5 * time.Second
	// maxAge is the maximum age of a verdict. If a pass hangs, the last verdicts
	// expire.
	maxAge = 4 * period
)

// Options configures a Cache.
type Options struct {
	// List returns all containers of this node with the state of their status files.
	// It is called once per pass.
	List func(ctx context.Context) []Container
	// Declared returns the applications that services of the cluster belong to, and
	// whether they opt in.
	Declared func() map[string]Declared
	// OutOfService returns why load balancers should send this node no clients, or "". No application is healthy
	// then. It is called for each request.
	OutOfService func() string
	// OnPass gets what each pass means for the tasks of this node, by container ID.
	OnPass func(map[string]condition.App)
	Logger *slog.Logger // nil is slog.Default()
}

// Cache holds a verdict on each application of this node. Run updates it; readers
// never wait.
type Cache struct {
	Options
	now        atomic.Pointer[verdicts]
	wasHealthy map[string]bool // see effects; only Run uses it
}

// verdicts is the result of one pass.
type verdicts struct {
	at  time.Time
	all map[string]satl.App
}

// New returns an empty cache. Until the first pass of Run, no application is
// healthy.
func New(o Options) *Cache {
	o.Logger = cmp.Or(o.Logger, slog.Default())
	c := &Cache{Options: o}
	c.now.Store(new(verdicts))
	return c
}

// Run updates the verdicts immediately and then periodically until ctx is done.
func (c *Cache) Run(ctx context.Context) error {
	tick := time.NewTicker(period)
	defer tick.Stop()
	for {
		c.refresh(ctx, time.Now())
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// refresh computes all verdicts as of now, the start of the pass.
func (c *Cache) refresh(ctx context.Context, now time.Time) {
	containers := c.List(ctx)
	declared := make(map[string]Declared)
	for _, container := range containers {
		for _, name := range names(container.Labels) {
			declared[name] = Undeclared
		}
	}
	maps.Copy(declared, c.Declared())
	next := &verdicts{at: now, all: make(map[string]satl.App, len(declared))}
	for name, d := range declared {
		next.all[name] = Judge(name, d, containers, now)
	}
	c.logChanges(c.now.Swap(next), next)
	var byID map[string]condition.App
	byID, c.wasHealthy = effects(containers, next, c.wasHealthy)
	c.OnPass(byID)
}

// logChanges logs changed verdicts of applications that opted in.
func (c *Cache) logChanges(was, is *verdicts) {
	for _, name := range slices.Sorted(maps.Keys(is.all)) {
		v := is.all[name]
		before, known := was.all[name]
		if !v.Gated || known && before.Healthy == v.Healthy && before.Rule == v.Rule {
			continue
		}
		level := slog.LevelInfo
		if !v.Healthy {
			level = slog.LevelWarn
		}
		c.Logger.Log(context.Background(), level, "application health changed", "app", name, "healthy", v.Healthy, "rule", v.Rule)
	}
}

// Get returns the last verdict on an application. An unknown one is not healthy,
// because it has no containers here.
func (c *Cache) Get(name string) satl.App {
	found, ok := c.lastPass()
	if !ok {
		return notChecked(name, age(found))
	}
	if v, ok := found.all[name]; ok {
		return c.onThisNode(v)
	}
	return c.onThisNode(Judge(name, Undeclared, nil, found.at))
}

// onThisNode makes a verdict unhealthy while the node is out of service.
func (c *Cache) onThisNode(v satl.App) satl.App {
	if why := c.OutOfService(); why != "" {
		v.Healthy, v.Rule = false, why
	}
	return v
}

// All returns the verdicts on all known applications, sorted by name.
func (c *Cache) All() []satl.App {
	found, ok := c.lastPass()
	all := make([]satl.App, 0, len(found.all))
	for _, name := range slices.Sorted(maps.Keys(found.all)) {
		if !ok {
			all = append(all, notChecked(name, age(found)))
			continue
		}
		all = append(all, c.onThisNode(found.all[name]))
	}
	return all
}

// lastPass returns the result of the last pass, empty before the first, and whether it is
// still valid.
func (c *Cache) lastPass() (found *verdicts, ok bool) {
	found = c.now.Load()
	return found, time.Since(found.at) <= maxAge
}

// age returns the time since a pass started, or 0.
func age(v *verdicts) time.Duration {
	if v.at.IsZero() {
		return 0
	}
	return time.Since(v.at)
}
