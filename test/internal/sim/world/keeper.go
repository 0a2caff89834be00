// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"satld/gateway/proxy"
	"satld/internal/model/route"
	"satld/internal/util/loop"
)

// keeper feeds the proxy of a machine as gateway.Keeper does, but without a process and its sockets.
type keeper struct {
	d     *daemon
	nudge chan struct{}

	mu        sync.Mutex
	directory *route.Directory // nil until the cluster has said anything
	running   bool             // there is a gateway
	asked     uint64           // the number of calls of flush
	answered  uint64
	passed    loop.Signal
}

func newKeeper(d *daemon) *keeper { return &keeper{d: d, nudge: make(chan struct{}, 1)} }

// SetDirectory implements cluster.Gateway.
func (k *keeper) SetDirectory(d route.Directory) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.directory = &d
	loop.Nudge(k.nudge)
}

// AwaitChallenges implements cluster.Gateway. No simulated route needs a certificate.
func (*keeper) AwaitChallenges(context.Context, route.Route) error { return errors.ErrUnsupported }

// run keeps the proxy up to date until ctx is done, and then leaves it its last table.
func (k *keeper) run(ctx context.Context) error {
	defer k.report(0, false)
	inherited := map[string]route.Site{}
	k.d.m.w.locked(func() {
		for id, s := range k.d.m.routeTable().Services {
			inherited[id] = s.Site
		}
	})
	k.report(0, len(inherited) > 0)
	if !k.d.table.AwaitComplete(ctx) {
		return nil
	}
	for ctx.Err() == nil {
		changed := k.d.table.Changed()
		running, err := k.pass(inherited)
		if err != nil {
			return err
		}
		if !running {
			changed = nil
		}
		select {
		case <-ctx.Done():
		case <-k.nudge:
		case <-changed:
		}
	}
	return nil
}

// pass gives the proxy the present table, and reports whether that has a route.
func (k *keeper) pass(sites map[string]route.Site) (running bool, err error) {
	k.mu.Lock()
	asked := k.asked
	if k.directory != nil {
		sites = k.directory.Sites
	}
	k.mu.Unlock()
	table := proxy.Table{Services: map[string]*proxy.Service{}}
	for id, site := range sites {
		table.Services[id] = &proxy.Service{Site: site, Pool: k.d.table.RoutePool(id)}
	}
	running = len(sites) > 0
	err = k.d.act(func(m *machine) error {
		if m.gateway == nil && running {
			m.gateway = proxy.New(proxy.Config{Dial: m.dialTask, Log: k.d.logger()})
		}
		if m.gateway != nil {
			m.applyRoutes(table.Since(m.routeTable()))
		}
		if !running {
			m.gateway = nil
		}
		return nil
	})
	k.report(asked, running)
	return running, err
}

func (k *keeper) report(answered uint64, running bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.answered, k.running = answered, running
	k.passed.Notify()
}

// flush waits until the proxy has all changes of the traffic table so far, or ctx is done.
func (k *keeper) flush(ctx context.Context) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.asked++
	for asked := k.asked; k.running && k.answered < asked; {
		passed := k.passed.Next()
		loop.Nudge(k.nudge)
		k.mu.Unlock()
		ok := loop.Wait(ctx, passed, -1)
		k.mu.Lock()
		if !ok {
			return ctx.Err()
		}
	}
	return nil
}

func (m *machine) routeTable() proxy.Table {
	if m.gateway == nil {
		return proxy.Table{}
	}
	return m.gateway.Table()
}

var stateNames = [...]string{route.Serving: "serving", route.Draining: "draining", route.Failing: "failing", route.Lost: "lost"}

// applyRoutes changes the table of the proxy, and adds that to the trace.
func (m *machine) applyRoutes(change proxy.Table) {
	m.gateway.Apply(change)
	for _, id := range slices.Sorted(maps.Keys(change.Services)) {
		s := change.Services[id]
		if s == nil {
			m.w.logf("    the gateway of %v drops service %.4s", m.name, id)
			continue
		}
		var tasks []any
		for _, e := range s.Endpoints {
			tasks = append(tasks, m.processAt(e.Addr.Addr()), stateNames[e.State])
		}
		m.w.logf("    the gateway of %v leads %v to %v, stopped=%t down=%t", m.name, s.Routes, tasks, s.Stopped, s.Down)
	}
}
