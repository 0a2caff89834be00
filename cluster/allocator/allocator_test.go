// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"fmt"
	"reflect"
	"time"

	"github.com/moby/swarmkit/v2/api"
)

// planReadOnly is planAllocation, but panics if that modifies a service or a task of the view,
// which it shares with the store.
func planReadOnly(v allocView, now time.Time) allocPlan {
	copies := map[api.StoreObject]api.StoreObject{}
	for _, s := range v.services {
		copies[s] = s.Copy()
	}
	for _, t := range v.tasks {
		copies[t] = t.Copy()
	}
	plan := planAllocation(v, now)
	for after, before := range copies {
		if !reflect.DeepEqual(after, before) {
			panic(fmt.Sprintf("planAllocation has modified %v to %v", before, after))
		}
	}
	return plan
}
