// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
)

// planReadOnly is planAllocation, but panics if that modifies an object of the view,
// which it shares with the store.
func planReadOnly(v allocView, now time.Time) allocPlan {
	copies := map[api.StoreObject]api.StoreObject{}
	for _, s := range v.services {
		copies[s] = s.Copy()
	}
	for _, t := range slices.Concat(v.tasks, v.bystanders) {
		copies[t] = t.Copy()
	}
	for _, n := range v.nodes {
		copies[n] = n.Copy()
	}
	for _, n := range v.networks {
		copies[n] = n.Copy()
	}
	plan := planAllocation(v, now)
	for after, before := range copies {
		if !reflect.DeepEqual(after, before) {
			panic(fmt.Sprintf("planAllocation has modified %v to %v", before, after))
		}
	}
	return plan
}
