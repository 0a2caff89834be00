// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/orchestrator/internal/view"
)

// TestTasksOfDownNodes checks that tasks on a node that is down are replaced, unless
// the node is the leader itself.
func TestTasksOfDownNodes(t *testing.T) {
	s := store.NewMemoryStore(nil)
	defer s.Close()
	x := taskAt(1, "n1", api.TaskStateRunning, 0)
	err := s.Update(func(tx store.Tx) error {
		n := simNode("n1")
		n.Status.State = api.NodeStatus_DOWN
		if err := store.CreateNode(tx, n); err != nil {
			return err
		}
		if err := store.CreateService(tx, &api.Service{ID: "web", Spec: simSpec(1, nil), SpecVersion: &api.Version{Index: 7}}); err != nil {
			return err
		}
		return store.CreateTask(tx, x)
	})
	if err != nil {
		t.Fatal(err)
	}
	for leader, replaced := range map[string]bool{"n1": false, "n2": true} {
		var all map[string]View
		var one View
		s.View(func(tx store.ReadTx) { all, one = view.All(tx, leader), view.Of(tx, "web", leader) })
		for _, v := range []View{one, all["web"]} {
			if changes := Plan(v, epoch).Changes; len(changes) > 0 != replaced {
				t.Errorf("leader %s: planned %d changes: %+v", leader, len(changes), changes)
			}
		}
	}
}
