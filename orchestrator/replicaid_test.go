// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/replica"
)

func TestCarryReplicaID(t *testing.T) {
	a, b := replica.NewID(), replica.NewID()
	for name, c := range map[string]struct {
		old, next, want replica.ID
		force           uint64
		order           api.UpdateConfig_UpdateOrder
	}{
		"first ID":                 {next: a, want: a},
		"spec from before the ID":  {old: a, force: 1, want: a},
		"concurrent first deploys": {old: a, next: b, want: a},
		"renewal":                  {old: a, next: b, force: 1, want: b},
		"chosen start-first":       {old: a, next: a, order: api.UpdateConfig_START_FIRST},
	} {
		var old, next api.ServiceSpec
		old.Annotations.Labels, next.Annotations.Labels = c.old.Put(nil), c.next.Put(nil)
		next.Task.ForceUpdate, next.Update = c.force, &api.UpdateConfig{Order: c.order}
		carryReplicaID(&old, &next)
		if got := replica.In(next.Annotations.Labels); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
