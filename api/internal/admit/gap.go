// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/facts"
	"satld/internal/model/policy"
	"satld/internal/model/remedy"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
)

// gapWarning names the setting that avoids the gap, if an update stops the only task of a service first on a guess.
func (c *Change) gapWarning() remedy.Advice {
	if !facts.Unchosen(c.Next.Annotations.Labels).Has(policy.UpdateOrder) {
		return nil
	}
	seen := c.seenBefore()
	d := c.traitsOf(c.Next, seen)
	if !d.Single || d.Lifetime.IsJob() || seen.NoListener || c.runningTasks() != 1 {
		return nil
	}
	why, change := c.guessOf(d, seen)
	if why == "" || !c.startsRollout() {
		return nil
	}
	text := fmt.Sprintf("service %s has one task, which this update stops first, so any request to it fails until the new one serves. %s", c.spec.Name, why)
	return ask(c.spec, text, change)
}

// guessOf returns the guess on which satld stops a single replica first, or "", and the change that settles it. It guesses
// that a service has no clients, or that its unnamed volumes or writable bind mounts have data.
func (c *Change) guessOf(d traits.Description, seen traits.Seen) (why string, settles remedy.Change) {
	if d.NoClients == traits.NoDependent {
		return "It publishes no port, and no service depends on it, so it may be a worker that must not run twice. " +
			"If two copies may run at once, set start-first", startFirst
	}
	wouldOverlap := policy.Of(c.Next.Annotations.Labels).Derived.Has(policy.UpdateOrder)
	if hold, held := d.Held(traits.WritesUnnamed); held && wouldOverlap && len(seen.Unnamed) > 0 {
		return "It may keep data in " + hold.Name + ". " + noDataAdvice(c.identified()), startFirst
	}
	hold, held := d.Held(traits.WritesPath)
	onlyPaths := !slices.ContainsFunc(d.Holds, func(h traits.Hold) bool { return h.Kind != traits.WritesPath })
	if !held || !onlyPaths || d.Order != traits.StopFirst || slices.ContainsFunc(d.Data, isDatabase) {
		return "", settles
	}
	if !d.Offered && !c.request.hasDependent(c.spec.Name) {
		return "", settles // it would stop first without the mount too
	}
	return "It can write to " + hold.Name + ". If it only reads there, mount that with :ro. If it must stop first, say so", stopFirst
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
