// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/policy"
	"satld/internal/model/remedy"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
)

// gapWarning names the setting that avoids the gap, if an update stops the only task of a service first on a
// guess: that it has no clients, or that its unnamed volumes have data.
func (c *Change) gapWarning() remedy.Advice {
	next := c.Next
	if !policy.Of(next.Annotations.Labels).Derived.Has(policy.UpdateOrder) {
		return nil
	}
	seen := c.seenBefore()
	d := c.traitsOf(next, seen)
	if !d.Single || d.Lifetime.IsJob() || seen.NoListener || c.runningTasks() != 1 {
		return nil
	}
	var why string
	switch hold, held := d.Held(traits.WritesUnnamed); {
	case d.NoClients == traits.NoDependent:
		why = "It publishes no port, and no service depends on it, so it may be a worker that must not run twice. " +
			"If two copies may run at once, set start-first"
	case held && len(seen.Unnamed) > 0:
		why = "It may keep data in " + hold.Name + ". " + noDataAdvice(c.identified())
	default:
		return nil
	}
	if !c.startsRollout() {
		return nil
	}
	text := fmt.Sprintf("service %s has one task, which this update stops first, so any request to it fails until the new one serves. %s", c.spec.Name, why)
	return ask(c.spec, text, startFirst)
}

func (c *Change) runningTasks() (n int) {
	c.k.Cluster.Store().View(func(tx store.ReadTx) {
		for t := range storepeek.EachTaskOf(tx, c.Current.ID) {
			if t.Status.State == api.TaskStateRunning && t.DesiredState == api.TaskStateRunning {
				n++
			}
		}
	})
	return n
}
