// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	engine "satld/api"
	"satld/api/satl"
	"satld/traffic"
	"satld/traffic/redirect"
)

// brokenFilter is a packet filter that refuses writes until it is repaired.
type brokenFilter struct{ repaired atomic.Bool }

func (f *brokenFilter) Apply(context.Context, redirect.Rules) error {
	if f.repaired.Load() {
		return nil
	}
	return errors.New("operation not permitted")
}

func (*brokenFilter) Audit(context.Context) (bool, error)        { return true, nil }
func (*brokenFilter) Cut(context.Context, []redirect.Flow) error { return nil }
func (*brokenFilter) Watch(context.Context, func()) error        { return nil }
func (*brokenFilter) Clear(context.Context) error                { return nil }

func TestStatusOfPacketFilterThatCannotBeWritten(t *testing.T) {
	var brief, lasting, repaired map[string]string // what the node reports
	synctest.Test(t, func(t *testing.T) {
		filter := new(brokenFilter)
		table := traffic.New(traffic.Config{Redirector: filter, Logger: slog.New(slog.DiscardHandler)})
		go func() {
			if err := table.Run(t.Context()); err != nil {
				t.Error(err)
			}
		}()
		table.Settled()
		after := func(d time.Duration) map[string]string { time.Sleep(d); return table.EngineLabels() }
		brief, lasting = after(25*time.Second), after(10*time.Second)
		filter.repaired.Store(true)
		repaired = after(time.Minute)
	})

	f := newFixture(t)
	f.cluster.follows = fakeNodeID
	f.addNode(t, "worker", "w1", api.NodeStatus_READY, nil)
	reports := func(labels map[string]string) {
		f.cluster.update(t, func(tx store.Tx) error {
			n := store.GetNode(tx, "worker")
			n.Description.Engine = &api.EngineDescription{Labels: labels}
			return store.UpdateNode(tx, n)
		})
	}
	reports(brief)
	f.hasProblem(t, "w1", "")
	reports(lasting)
	f.hasProblem(t, "w1", "published ports and virtual IPs fail on node w1: its packet filter cannot be written; `satl info` there has the error")
	reports(repaired)
	f.hasProblem(t, "w1", "")
}

// A manager does not wait until its own report has reached the store.
func TestStatusOfOwnPacketFilter(t *testing.T) {
	f := newFixture(t, func(c *engine.Config) { c.FilterProblem = func() string { return "pf is disabled" } })
	f.cluster.follows = fakeNodeID
	f.addNode(t, "worker", "w1", api.NodeStatus_READY, nil)
	self := into[satl.Status](t, f.must(t, 200, "GET", "/satl/v1/status", "")).Node
	f.hasProblem(t, self, "published ports and virtual IPs fail on node "+self+": pf is disabled")
}

func TestStatusOfBlockedPort(t *testing.T) {
	const problem = "pf drops connections to 8080/tcp"
	f := newFixture(t, func(c *engine.Config) { c.FilterProblem = func() string { return problem } })
	f.cluster.follows = fakeNodeID
	f.addNode(t, "worker", "w1", api.NodeStatus_READY, nil)
	self := into[satl.Status](t, f.must(t, 200, "GET", "/satl/v1/status", "")).Node
	f.hasProblem(t, self, "published ports fail on node "+self+": "+problem)
}

// hasProblem checks that the cluster's only problem is that of a node, or for "" that it has none.
func (f *fixture) hasProblem(t *testing.T, node, want string) {
	t.Helper()
	s := into[satl.Status](t, f.must(t, 200, "GET", "/satl/v1/status", ""))
	ofNode := slices.ContainsFunc(s.Nodes, func(n satl.NodeStatus) bool { return n.Name == node && n.Problem == want })
	if !ofNode || strings.Join(s.Problems, "\n") != want {
		t.Errorf("problems %q, nodes %+v, want %q", s.Problems, s.Nodes, want)
	}
}
