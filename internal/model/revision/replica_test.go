// SPDX-License-Identifier: BSD-2-Clause

package revision

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/replica"
)

func TestReplicaAfter(t *testing.T) {
	a, b := replica.NewID(), replica.NewID()
	const startFirst = api.UpdateConfig_START_FIRST
	for name, c := range map[string]struct {
		old, next, want replica.ID
		force           uint64 // the old spec has 1
		order           api.UpdateConfig_UpdateOrder
	}{
		"first ID":                      {next: a, force: 1, want: a},
		"forced spec without the label": {old: a, force: 2, want: a},
		"concurrent first deploys":      {old: a, next: b, force: 1, want: a},
		"spec from before a renewal":    {old: a, next: b, want: a},
		"renewal":                       {old: a, next: b, force: 2, want: b},
		"edit to start-first":           {old: a, next: a, force: 1, order: startFirst, want: a},
		"the same by an earlier client": {old: a, force: 2, order: startFirst, want: a},
		"first ID with start-first":     {next: a, force: 1, order: startFirst},
		"renewal with start-first":      {old: a, next: b, force: 2, order: startFirst},
	} {
		var old, next api.ServiceSpec
		old.Annotations.Labels, next.Annotations.Labels = c.old.Put(nil), c.next.Put(nil)
		old.Task.ForceUpdate, next.Task.ForceUpdate, next.Update = 1, c.force, &api.UpdateConfig{Order: c.order}
		if got := ReplicaAfter(nil, &api.Service{Spec: old}, &next); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
