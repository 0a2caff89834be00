// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"time"

	"github.com/robfig/cron/v3"

	"satld/internal/model/crontab"
	"satld/internal/model/jobrun"
	"satld/internal/model/revision"
)

const (
	// LabelSchedule is the label of a job that runs repeatedly. See ParseSchedule.
	LabelSchedule = jobrun.LabelSchedule
	// LabelMissed is the label that says whether a late run still begins: "run" (the default) or "skip".
	LabelMissed = jobrun.LabelMissed
)

// ParseSchedule parses the value of LabelSchedule. The syntax is in docs/reference/jobs.md.
func ParseSchedule(text string) (cron.Schedule, error) { return crontab.Parse(text) }

// planSchedule starts the next run of a job when it is due, and the last one has ended.
func (j jobPlanner) planSchedule() (changes []Change, next time.Time) {
	if jobrun.SkipsFirstRun(j.Service) {
		// The status ends the wait of clients.
		service := j.Service.Copy()
		service.UpdateStatus = jobrun.Kept(true, j.now)
		service.UpdateStatus.Message = "waiting for its first scheduled run"
		return []Change{{Reason: "job waits for its schedule", Service: service}}, time.Time{}
	}
	due := jobrun.Due(j.Service, j.now)
	if due.IsZero() || due.After(j.now) {
		return nil, due
	}
	if j.busy() {
		return nil, time.Time{}
	}
	service := j.Service.Copy()
	service.JobStatus.JobIteration.Index++
	service.JobStatus.LastExecution = timestamp(j.now)
	service.UpdateStatus = nil
	change := Change{Reason: "job is due", Service: service}
	if j.run.Complete() && !revision.Settled(j.tx, j.Service) { // later runs must not undo that
		change.revisions = j.concluding(service, revision.Completed, "")
	}
	return []Change{change}, time.Time{}
}

// busy reports whether the current run delays the next. In a global job, a lost node delays no other.
func (j jobPlanner) busy() bool {
	if !j.global() || len(j.run.Slots) == 0 {
		return !j.run.Over()
	}
	for key, sl := range j.run.Slots {
		if sl.Attempt != nil && !isDown(j.Nodes[key.Node]) {
			return true
		}
	}
	return false
}
