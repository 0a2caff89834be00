// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"
	swarm "github.com/moby/swarmkit/v2/manager/orchestrator"
	"github.com/robfig/cron/v3"

	"satld/internal/loop"
	"satld/swarmspec"
)

const (
	// LabelSchedule is the label of a job that runs repeatedly. See ParseSchedule.
	LabelSchedule = "satl.schedule"
	// LabelMissed is the label of such a job that says what happens to a run that could
	// not begin in time: "run" (the default) or "skip".
	LabelMissed = "satl.schedule.missed"
)

const (
	// missedAfter is how late a run may begin before it counts as missed.
	missedAfter = time.Minute
	// jobPause is how long SwarmKit may take to create the next task of a job after one has
	// ended.
	jobPause = 10 * time.Second
)

// ParseSchedule parses a schedule: five fields as in crontab(5), or @hourly, @daily, @weekly,
// @monthly, @yearly or "@every 6h". Times are in UTC, so that every leader reads them alike,
// unless the schedule begins with a time zone: "CRON_TZ=Europe/Berlin 0 3 * * *".
func ParseSchedule(text string) (cron.Schedule, error) {
	zone, rest := "CRON_TZ=UTC", strings.TrimSpace(text)
	if strings.HasPrefix(rest, "CRON_TZ=") || strings.HasPrefix(rest, "TZ=") {
		var ok bool
		if zone, rest, ok = strings.Cut(rest, " "); !ok { // the parser would panic
			return nil, errors.New("has a time zone only")
		}
	}
	schedule, err := cron.ParseStandard(zone + " " + strings.TrimSpace(rest))
	if err != nil {
		return nil, err
	}
	if every, ok := schedule.(cron.ConstantDelaySchedule); ok && every.Delay < time.Minute {
		return nil, fmt.Errorf("must not run more often than once a minute, not every %v", every.Delay)
	}
	return schedule, nil
}

// planSchedule starts the next run of a job when it is due. SwarmKit creates the tasks of each
// run. At most one run waits until the last one has ended.
func planSchedule(v View, now time.Time) (changes []Change, next time.Time) {
	labels := v.Service.Spec.Annotations.Labels
	if labels[LabelSchedule] == "" || v.Service.JobStatus == nil || !swarm.IsReplicatedJob(v.Service) && !swarm.IsGlobalJob(v.Service) {
		return nil, time.Time{}
	}
	schedule, err := ParseSchedule(labels[LabelSchedule])
	if err != nil { // the API refuses it
		return nil, time.Time{}
	}
	last := swarmspec.Time(v.Service.JobStatus.LastExecution)
	if last.After(now) { // the clock was set back
		last = now
	}
	if limit := now.Add(-missedAfter); labels[LabelMissed] == "skip" && last.Before(limit) {
		last = limit
	}
	due := schedule.Next(last)
	if due.IsZero() || due.After(now) { // zero: never, such as on 30 February
		return nil, due
	}
	if until := runsUntil(v, now); !until.IsZero() {
		return nil, until
	}
	service := v.Service.Copy()
	service.JobStatus.JobIteration.Index++
	service.JobStatus.LastExecution = timestamp(now)
	return []Change{{Reason: "job is due", Service: service}}, time.Time{}
}

// runsUntil returns when to look again whether the current run of a job has ended, or zero if
// it has.
func runsUntil(v View, now time.Time) (until time.Time) {
	for _, t := range v.Tasks {
		switch {
		case !ofCurrentRun(t, v.Service):
		case !ended(t) && t.DesiredState <= api.TaskStateCompleted:
			return now.Add(jobPause)
		case since(t).Add(jobPause).After(now):
			until = loop.Later(until, since(t).Add(jobPause))
		}
	}
	return until
}
