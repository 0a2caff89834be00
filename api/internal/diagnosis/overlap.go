// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/model/remedy"
	"satld/internal/model/traits"
)

// adviseOnOverlap adds stop-first to the advice for a new task that has failed while its predecessor ran.
func (in Input) adviseOnOverlap(p *satl.Problem) {
	if p == nil || !slices.Contains([]satl.ProblemKind{satl.Exits, satl.ProbeFails, satl.NotReady}, p.Kind) {
		return
	}
	if in.Service.UpdateStatus == nil || !in.ranBesideOld(p) {
		return
	}
	if notInstalled.MatchString(p.LastWords) || badSyntax.MatchString(p.LastWords) {
		return // it would fail alone too
	}
	d := traits.OfService(&in.Service.Spec)
	if !d.Single && d.Overlap == traits.Freely {
		return // its replicas run side by side anyway
	}
	p.Advice += " The old task was still running. If the two cannot run at once, as with a lock, stop it first" +
		in.how(remedy.UpdateOrder.To(swarm.UpdateOrderStopFirst)) + " Then deploy again."
}

// ranBesideOld reports whether the slot of a problem's task has an older one that still runs.
func (in Input) ranBesideOld(p *satl.Problem) bool {
	before := p.At
	if i := slices.IndexFunc(in.Tasks, func(t *api.Task) bool { return t.ID == p.TaskID }); i >= 0 {
		before = created(in.Tasks[i])
	}
	return slices.ContainsFunc(in.Tasks, func(t *api.Task) bool {
		return t.Status.State == api.TaskStateRunning && created(t).Before(before) && in.taskName(t.Slot, t.NodeID) == p.Task
	})
}
