// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/cluster/objects"
	"satld/internal/model/condition"
	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/stacks"
	"satld/internal/model/traits"
	"satld/orchestrator"
)

// difference is how much two revisions differ.
type difference int

const (
	otherSettings difference = iota
	onlyRestarted
	otherImage // only a new program can have upgraded the data
)

func differenceOf(before, after *api.ServiceSpec) difference {
	if objects.ImageOf(before.Task) != objects.ImageOf(after.Task) {
		return otherImage
	}
	unforced := *after
	unforced.Task.ForceUpdate = before.Task.ForceUpdate
	if before.Task.ForceUpdate != after.Task.ForceUpdate && len(revision.Changes(before, &unforced)) == 0 {
		return onlyRestarted
	}
	return otherSettings
}

// mayHaveUpgraded reports whether a revision with this difference may have left data that the one before cannot read.
func (in *Input) mayHaveUpgraded(d difference) bool {
	return d == otherImage && traits.OfService(&in.Service.Spec, traits.Current(in.Tasks)...).Stores()
}

// undone is what is known about the revision that a service was rolled back from.
type undone struct {
	changed  difference
	failed   bool
	deployed time.Time
}

// readUndone returns the revision that a service was rolled back from, and its number, or 0.
func readUndone(tx store.ReadTx, svc *api.Service) (uint64, undone) {
	if !rolloutstate.Of(svc.UpdateStatus).IsRollback() {
		return 0, undone{}
	}
	history := revision.Read(tx, svc)
	for i, r := range slices.Backward(history) {
		if i > 0 && r.Returns != 0 {
			last := history[i-1]
			return last.Number, undone{differenceOf(r.Spec, last.Spec), last.Outcome == revision.Failed, last.Created}
		}
	}
	return 0, undone{}
}

// suspectTime is how long after its rollout a deploy is named when tasks fail. Nothing rolls it back by itself then.
const suspectTime = 30 * time.Minute

// recentDeploy is a deploy that has completed lately, or zero.
type recentDeploy struct {
	problem.Deploy
	changed difference
}

// readRecentDeploy returns the last deploy of a service, if a problem may have to name it.
func readRecentDeploy(in *Input, tx store.ReadTx) recentDeploy {
	rollout := rolloutstate.Of(in.Service.UpdateStatus)
	recent := rollout.Completed() && in.Now.Sub(rollout.CompletedAt) < suspectTime
	if !recent || !slices.ContainsFunc(in.Tasks, showsFailure) {
		return recentDeploy{}
	}
	history := orchestrator.Revisions(tx, in.Service.ID)
	current, before := history.Current(), history[:len(history)-1].Stable()
	if before == nil {
		return recentDeploy{}
	}
	changed := differenceOf(before.Spec, current.Spec)
	if changed == onlyRestarted { // there is nothing to undo
		return recentDeploy{}
	}
	if name := stacks.Of(&in.Service.Spec); name != "" {
		stack := stacks.Read(tx, orchestrator.Revisions, name, in.Now)
		if release, target := stack.Current(), stack.Target(); undoes(target, release, in.name()) {
			return recentDeploy{problem.Deploy{Stack: name, Number: release.Number, Before: target.Number}, changed}
		}
	}
	return recentDeploy{problem.Deploy{Number: current.Number, Before: before.Number}, changed}
}

func showsFailure(t *api.Task) bool {
	c := condition.Of(t)
	return failed(t) || c.Unhealthy() || c.Ports != nil || c.FileLimit > 0 || c.Advisory.Lacks()
}

// undoes reports whether a return to target undoes what the current release has done to a service. Either may be nil.
func undoes(target, current *stacks.Release, service string) bool {
	if target == nil || current == nil || target.Outcome != revision.Completed {
		return false
	}
	_, existed := target.Services[service]
	return existed && current.Services[service].Changed
}
