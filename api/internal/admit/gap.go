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
	"satld/internal/util/escape"
)

// gapWarnings names the setting that avoids the gap, if an update stops the only task of a service first on a
// guess: that it has no clients, or that its unnamed volumes have data.
func (c *Change) gapWarnings() []string {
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
			"If two copies may run at once, set start-first" + howFor(next, startFirst)
	case held && len(seen.Unnamed) > 0:
		why = escape.Line("It may keep data in " + hold.Name + ". " + noDataAdvice(c.identified()))
	default:
		return nil
	}
	if preview, err := c.Preview(); err != nil || !preview.Restarts { // the write reports the error
		return nil
	}
	return []string{fmt.Sprintf("WARNING: service %s has one task, which this update stops first, so any request to it fails until the new one serves. %s",
		next.Annotations.Name, why)}
}

func howFor(spec *api.ServiceSpec, change remedy.Change) string {
	return remedy.For(spec.Annotations.Name, spec.Annotations.Labels).How(change)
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
