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
	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/traits"
	"satld/orchestrator"
)

// undoneRevision returns the number of the revision that a service was rolled back from, or 0.
func undoneRevision(tx store.ReadTx, svc *api.Service) uint64 {
	if !rolloutstate.Of(svc.UpdateStatus).IsRollback() {
		return 0
	}
	history := revision.Read(tx, svc)
	for i, r := range slices.Backward(history) {
		if i > 0 && r.Returns != 0 {
			return history[i-1].Number
		}
	}
	return 0
}

// adviseAfterRollback adds the way forward to the problem of a service whose rollback has failed.
func (in Input) adviseAfterRollback(d satl.Diagnosis) {
	if in.Undone == 0 || !d.State.Broken() || !in.rollbackFails(d) {
		return
	}
	p := d.Problem
	forward := command("service", "rollback", "--to", strconv.FormatUint(in.Undone, 10), in.name())
	if p.Kind == satl.RolloutPaused {
		// The restored tasks have recovered.
		p.Advice = fmt.Sprintf("Continue the rollback with %s, or undo it with %s.", command("service", "update", in.name()), forward)
		return
	}
	why := ""
	if traits.OfService(&in.Service.Spec, traits.Current(in.Tasks)...).Stores() {
		why = fmt.Sprintf(", perhaps because revision %d has upgraded its data", in.Undone)
	}
	p.Advice = strings.TrimSpace(fmt.Sprintf("The restored version fails%s. To go forward again, run %s. %s", why, forward, p.Advice))
}

// rollbackFails reports whether the problem of a broken service is that of its rollback.
func (in Input) rollbackFails(d satl.Diagnosis) bool {
	rollback := rolloutstate.Of(in.Service.UpdateStatus)
	if rollback.Phase == rolloutstate.RollbackPaused {
		return true
	}
	// A task without a probe can outlast the monitor time before it fails.
	if rollback.Phase == rolloutstate.RolledBack && d.Since.Sub(rollback.CompletedAt) > orchestrator.StableAfter {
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
	return " If the new version is broken and has not upgraded any data, end the wait with " + command("service", "rollback", in.name()) + "."
}
