// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/model/condition"
	"satld/internal/model/reason"
	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/traits"
	"satld/orchestrator/task"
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
func (in Input) mayHaveUpgraded(d difference) bool {
	return d == otherImage && traits.OfService(&in.Service.Spec, traits.Current(in.Tasks)...).Stores()
}

// undone is what is known about the revision that a service was rolled back from.
type undone struct {
	changed   difference
	failed    bool
	tooLittle int64 // its memory limit, if it has failed at that
}

func undoneOf(restored *api.ServiceSpec, r revision.Revision) undone {
	u := undone{changed: differenceOf(restored, r.Spec), failed: r.Outcome == revision.Failed}
	if res := r.Spec.Task.Resources; u.failed && res != nil && res.Limits != nil && strings.Contains(r.Reason, condition.TextOutOfMemory) {
		u.tooLittle = res.Limits.MemoryBytes
	}
	return u
}

// readUndone returns the revision that a service was rolled back from, and its number, or 0.
func readUndone(tx store.ReadTx, svc *api.Service) (uint64, undone) {
	if !rolloutstate.Of(svc.UpdateStatus).IsRollback() {
		return 0, undone{}
	}
	history := revision.Read(tx, svc)
	for i, r := range slices.Backward(history) {
		if i > 0 && r.Returns != 0 {
			return history[i-1].Number, undoneOf(r.Spec, history[i-1])
		}
	}
	return 0, undone{}
}

// adviseAfterRollback adds the way forward to the problem of a service whose rollback has failed.
func (in Input) adviseAfterRollback(d satl.Diagnosis) {
	if in.Undone == 0 || !d.State.Broken() || !in.rollbackFails(d) {
		return
	}
	p := d.Problem
	if reason.HiddenFile.In(p.Cause) {
		return // the way forward would be refused too
	}
	forward := command("service", "rollback", "--to", strconv.FormatUint(in.Undone, 10), in.name())
	if p.Kind == satl.RolloutPaused {
		// The restored tasks have recovered.
		p.Advice = "Continue the rollback with " + command("service", "update", in.name())
		if !in.undid.failed {
			p.Advice += ", or undo it with " + forward
		}
		p.Advice += "."
		return
	}
	if in.undid.changed == onlyRestarted {
		p.Advice = strings.TrimSpace("The restart has changed no setting, so no rollback helps: check the files that it mounts, and what it depends on. " + p.Advice)
		return
	}
	why := ""
	if in.mayHaveUpgraded(in.undid.changed) {
		why = fmt.Sprintf(", perhaps because revision %d has upgraded its data", in.Undone)
	}
	way := "To go forward again, run " + forward
	if in.undid.failed {
		way = fmt.Sprintf("Revision %d has failed too, so deploy a corrected version", in.Undone)
	}
	p.Advice = strings.TrimSpace(fmt.Sprintf("The restored version fails%s. %s. %s", why, way, p.Advice))
}

// rollbackFails reports whether the problem of a broken service is that of its rollback.
func (in Input) rollbackFails(d satl.Diagnosis) bool {
	rollback := rolloutstate.Of(in.Service.UpdateStatus)
	if rollback.Phase == rolloutstate.RollbackPaused {
		return true
	}
	// A task without a probe can outlast the monitor time before it fails.
	if rollback.Phase == rolloutstate.RolledBack && d.Since.Sub(rollback.CompletedAt) > task.StableAfter {
		return false
	}
	return slices.ContainsFunc(in.Tasks, func(t *api.Task) bool {
		restored := t.ID == d.Problem.TaskID && !created(t).Before(rollback.StartedAt) && !in.outdated(t)
		return restored && (failed(t) || d.Problem.Kind == satl.ProbeFails)
	})
}

// suggestRollback returns a space and the quick way out of an outage that an update still waits in, or "".
func (in Input) suggestRollback() string {
	if r := rolloutstate.Of(in.Service.UpdateStatus); !r.Active() || r.IsRollback() {
		return ""
	}
	caution := ""
	if before := in.Service.PreviousSpec; before == nil || in.mayHaveUpgraded(differenceOf(before, &in.Service.Spec)) {
		caution = " and has not upgraded any data"
	}
	return " If the new version is broken" + caution + ", end the wait with " + command("service", "rollback", in.name()) + "."
}
