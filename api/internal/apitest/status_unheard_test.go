// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"context"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/protobuf/ptypes"

	engine "satld/api"
	"satld/api/satl"
	"satld/cluster/peers"
	"satld/healthcheck"
)

// A daemon that has just started has only the store's word for the tasks of other nodes.
func TestStatusBeforeANodeHasReported(t *testing.T) {
	for name, c := range map[string]struct {
		verdict        peers.Verdict
		state          api.NodeStatus_State
		answers, fresh bool
		serving        uint64
	}{
		"lost":                        {verdict: peers.Unknown, state: api.NodeStatus_READY},
		"lost, before any verdict":    {state: api.NodeStatus_UNKNOWN},
		"there":                       {verdict: peers.Unknown, state: api.NodeStatus_UNKNOWN, answers: true, serving: 1},
		"its task has just started":   {verdict: peers.Unknown, state: api.NodeStatus_READY, fresh: true, serving: 1},
		"reported, and so not called": {verdict: peers.Passes, state: api.NodeStatus_UNKNOWN, serving: 1},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, func(cfg *engine.Config) {
				cfg.Observed = func(string) peers.Verdict { return c.verdict }
				cfg.Evidence = func(context.Context, []string) map[string]healthcheck.Evidence { return nil }
			})
			f.cluster.follows = fakeNodeID
			f.addNode(t, "worker", "w1", c.state, nil)
			if c.answers {
				f.serveNode(t, "worker", f.server)
			}
			web, _ := f.create(t, `{"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"bb:1"}}}`)
			f.runTasks(t, web, 1)
			f.cluster.update(t, func(tx store.Tx) error {
				task := store.GetTask(tx, web[:20]+"1")
				if task.NodeID = "worker"; c.fresh {
					task.Status.AppliedAt = ptypes.MustTimestampProto(time.Now().Add(time.Minute)) // however slow the test is
				}
				return store.UpdateTask(tx, task)
			})
			d := into[satl.Status](t, f.must(t, 200, "GET", "/satl/v1/status", "")).Services[0]
			if d.Serving != c.serving || (d.State == satl.Healthy) != (c.serving > 0) {
				t.Errorf("%s with %d serving tasks, want %d", d.State, d.Serving, c.serving)
			}
		})
	}
}
