// SPDX-License-Identifier: BSD-2-Clause

package jobrun

import (
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/robfig/cron/v3"

	"satld/internal/model/crontab"
	"satld/internal/util/loop"
)

const (
	// LabelSchedule is the label of a job that runs repeatedly. See crontab.Parse.
	LabelSchedule = crontab.Label
	// LabelMissed is the label of such a job that says what happens to a run that could
	// not begin in time: "run" (the default) or "skip".
	LabelMissed = "satl.schedule.missed"
)

// skipAfter is how late a run may begin in a job that skips missed runs.
const skipAfter = time.Minute

// Scheduled reports whether a job has a schedule.
func Scheduled(spec *api.ServiceSpec) bool { return spec.Annotations.Labels[LabelSchedule] != "" }

// SameSchedule reports whether the runs of two specs are due at the same times.
func SameSchedule(a, b *api.ServiceSpec) bool {
	return a.Annotations.Labels[LabelSchedule] == b.Annotations.Labels[LabelSchedule] && skips(a) == skips(b)
}

func skips(spec *api.ServiceSpec) bool { return spec.Annotations.Labels[LabelMissed] == "skip" }

// scheduleOf returns the schedule of a job, or nil, and when its current run was started.
func scheduleOf(job *api.Service, now time.Time) (cron.Schedule, time.Time) {
	if job.JobStatus == nil || !Scheduled(&job.Spec) {
		return nil, time.Time{}
	}
	schedule, err := crontab.Parse(job.Spec.Annotations.Labels[LabelSchedule])
	if err != nil { // the status reports it
		return nil, time.Time{}
	}
	last := time.Unix(job.JobStatus.LastExecution.GetSeconds(), 0)
	if last.After(now) { // the clock was set back
		return schedule, now
	}
	return schedule, last
}

// Due returns when the next run of a job is or was due. It is zero for never, such as on 30 February.
func Due(job *api.Service, now time.Time) time.Time {
	schedule, last := scheduleOf(job, now)
	if schedule == nil {
		return time.Time{}
	}
	if skips(&job.Spec) {
		last = loop.Later(last, skippedUntil(schedule, last, now.Add(-skipAfter)))
	}
	return schedule.Next(last)
}

// skippedUntil returns the time to count from, so that no run is due before limit. An interval
// has no fixed times, and keeps its rhythm since the last run.
func skippedUntil(schedule cron.Schedule, last, limit time.Time) time.Time {
	if every, ok := schedule.(cron.ConstantDelaySchedule); ok {
		return last.Add(limit.Sub(last).Truncate(every.Delay))
	}
	return limit
}

// MissedSince returns since when a job has lost a run, or zero. One run may wait, unless the job skips late runs.
func MissedSince(job *api.Service, now time.Time) time.Time {
	schedule, last := scheduleOf(job, now)
	if schedule == nil {
		return time.Time{}
	}
	due := schedule.Next(last)
	lost := schedule.Next(due)
	if skips(&job.Spec) {
		lost = due.Add(skipAfter)
	}
	if due.IsZero() || lost.After(now) {
		return time.Time{}
	}
	return lost
}
