// SPDX-License-Identifier: BSD-2-Clause

package incident

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/model/revision"
	"satld/orchestrator"
	"satld/swarmspec"
)

// deploy is a revision of a service, and the time of its rollout.
type deploy struct {
	deployed
	service, stack string
	changes        string
	start, end     time.Time // end is zero while it rolls out
	provisional    bool      // see revision.Verdict
}

// mayChange reports whether the outcome of a deploy can change although its service does not.
func (d deploy) mayChange() bool { return d.runs() || d.provisional }

// newDeploys returns the deploys of a service that began after a time, or whose incident may have to change.
func (j *journal) newDeploys(tx store.ReadTx, svc *api.Service, d satl.Diagnosis, after time.Time) (all []deploy) {
	var known deployed
	if last := j.last(key{Service(d.Name), topicDeploy}); last != nil && last.Deploy.ServiceID == d.ID {
		known = last.Deploy
	}
	mayRecover := known.Outcome == revision.Failed
	if !known.runs() && !mayRecover && swarmspec.Time(svc.Meta.UpdatedAt).Before(after) {
		return nil
	}
	history := orchestrator.Revisions(tx, d.ID)
	for i, r := range history {
		if r.Number < known.Number || r.Number > known.Number && !r.Created.After(after) {
			continue
		}
		next := deploy{
			deployed: deployed{ServiceID: d.ID, Number: r.Number, Rollback: r.Returns != 0, Outcome: r.Outcome},
			service:  d.Name, stack: d.Stack, changes: strings.Join(r.Changes, ", "), start: r.Created, end: j.now, provisional: r.Provisional,
		}
		if r.Number == 1 {
			image, _, _ := strings.Cut(objects.ImageOf(r.Spec.Task), "@")
			next.changes = "created with image " + image
		}
		switch {
		case next.runs():
			next.end = time.Time{}
		case i+1 < len(history):
			next.end = cmp.Or(history[i+1].Created, j.now)
		case d.Rollout != nil && d.Rollout.Completed.After(r.Created):
			next.end = d.Rollout.Completed
		case d.State.Settled():
			next.end = d.Since
		}
		all = append(all, next)
	}
	return all
}

// runs reports whether the rollout of a revision has no result yet.
func (d deployed) runs() bool {
	return d.Outcome == revision.RollingOut || d.Outcome == revision.Holding
}

// recordDeploy adds a deploy, or brings the last one of its service up to date.
func (j *journal) recordDeploy(d deploy) {
	k := key{Service(d.service), topicDeploy}
	last := j.last(k)
	if last == nil || last.Deploy.ServiceID != d.ServiceID || last.Deploy.Number != d.Number {
		if last != nil && last.open() { // its revision is no longer kept
			j.edit(j.latest[k]).end(d.start)
		}
		j.add(k, d.start).note(satl.Finding{Cause: d.changes})
	}
	e := j.edit(j.latest[k])
	if !e.open() && d.Outcome != revision.Completed && d.Outcome != revision.Failed {
		return // it is tried again or was stopped, and keeps its result until it has another
	}
	e.Stack, e.Deploy, e.Kind = d.stack, d.deployed, satl.FindingDeploy
	if d.Outcome == revision.Failed {
		e.Kind = satl.FindingRollout
	}
	if e.open() && !d.end.IsZero() {
		e.end(d.end)
	}
}

// explainDeploy adds the cause of a finding to the deploy that fails, and returns that, or nil.
func (j *journal) explainDeploy(f satl.Finding) *entry {
	for i, e := range slices.Backward(j.entries) {
		if e.key != (key{f.Subject, topicDeploy}) || e.Deploy.Rollback && e.Kind != satl.FindingRollout {
			continue
		}
		// The first cause is what has changed. That of a pause repeats the task's, and a later failure is not the deploy's.
		explained := len(e.Causes) > 1 && (f.Problem == satl.RolloutPaused || j.hadEnded(i))
		if !explained && (e.open() || e.Kind == satl.FindingRollout) {
			j.edit(i).noteCause(f)
		}
		return e
	}
	return nil
}

// hadEnded reports whether an entry had ended before this pass.
func (j *journal) hadEnded(i int) bool {
	stored, edited := j.before[i]
	if !edited {
		stored = j.entries[i]
	}
	return stored != nil && !stored.open()
}
