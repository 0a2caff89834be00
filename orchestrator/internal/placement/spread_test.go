// SPDX-License-Identifier: BSD-2-Clause

package placement

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/taskstate"
)

func ofUpdate(t *api.Task) {
	taskstate.Update(t, func(state *taskstate.State) { state.Rollout.ID = "update" })
}

func TestUpdateKeepsTheSpread(t *testing.T) {
	twoNodes := where("node.id!=c", "node.id!=d")
	for _, tc := range []struct {
		name    string
		place   option
		before  string   // the node of each slot
		updated []uint64 // at once
		after   string
	}{
		{"first of two", twoNodes, "ab", []uint64{1}, "ab"},
		{"second of two", twoNodes, "ab", []uint64{2}, "ab"},
		{"both tasks of a node", twoNodes, "aabb", []uint64{3, 4}, "aabb"},
		{"zones", spread("node.labels.zone"), "ad", []uint64{2}, "ad"},
		{"a free node comes before the old task's", twoNodes, "a", []uint64{1}, "b"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			simulate(t, runOwn, func(c *cluster) {
				inSlot := func(n uint64) option { return func(t *api.Task) { t.Slot = n } }
				var old []string
				for i, node := range tc.before {
					old = append(old, c.add(1, on(string(node)), inSlot(uint64(i+1))))
				}
				for _, n := range tc.updated {
					c.add(1, tc.place, inSlot(n), ofUpdate)
				}
				for _, n := range tc.updated {
					c.change(old[n-1], func(t *api.Task) { t.Status.State = api.TaskStateShutdown })
				}
				c.expect(tc.after)
			})
		})
	}
}
