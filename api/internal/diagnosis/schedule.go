// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"time"

	"satld/api/satl"
	"satld/internal/model/crontab"
	"satld/internal/model/facts"
	"satld/internal/model/jobrun"
	"satld/internal/util/fault"
	"satld/swarmspec"
)

// followsSchedule reports whether the service is a cron job that the user has not stopped.
func (in Input) followsSchedule() bool {
	return jobrun.Scheduled(&in.Service.Spec) && !facts.Stopped(&in.Service.Spec)
}

// nextRun returns satl.Diagnosis.NextRun.
func (in Input) nextRun() time.Time {
	if !in.followsSchedule() {
		return time.Time{}
	}
	return jobrun.Due(in.Service, in.Now).UTC()
}

// impossibleSchedule returns the trouble of a cron job that will never be started.
func (in Input) impossibleSchedule() trouble {
	if !in.followsSchedule() {
		return trouble{}
	}
	text := in.Service.Spec.Annotations.Labels[jobrun.LabelSchedule]
	p := &satl.Problem{
		Kind: satl.NeverDue, Evidence: []string{}, At: swarmspec.Time(in.Service.Meta.UpdatedAt),
		Advice: "Correct the label " + jobrun.LabelSchedule + ". If the job should only run on demand, remove the label.",
	}
	schedule, err := crontab.Parse(text)
	switch {
	case err != nil: // another release or machine has admitted it
		p.Cause = fault.Line("never runs: its schedule " + text + " cannot be read: " + err.Error())
	case crontab.Never(schedule):
		p.Cause = fault.Line("never runs: its schedule " + text + " names no day that exists")
	default:
		return trouble{}
	}
	return troubleWith(p)
}
