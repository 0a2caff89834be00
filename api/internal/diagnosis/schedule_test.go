// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/model/jobrun"
)

// cronJob returns a job whose last run began 70 seconds ago, and has completed.
func cronJob(labels map[string]string) *world {
	w := newWorld()
	w.job()
	w.Service.Spec.Annotations.Labels = labels
	w.Service.JobStatus = &api.JobStatus{LastExecution: stamp(70)}
	run := w.task(api.TaskStateCompleted, 70, 60)
	run.JobIteration, run.DesiredState = &api.Version{}, api.TaskStateCompleted
	return w
}

func TestJobThatNeverRunsIsDown(t *testing.T) {
	for schedule, cause := range map[string]string{
		"0 3 31 2 *":                           "names no day that exists",
		"0 0 30 2 *":                           "names no day that exists",
		"CRON_TZ=Europe/Berlin 0 3 31 4,6,9 *": "names no day that exists",
		"CRON_TZ=Atlantis/Main @daily":         "cannot be read",
	} {
		d := Of(cronJob(map[string]string{jobrun.LabelSchedule: schedule}).Input)
		if d.State != satl.Down || d.Problem.Kind != satl.NeverDue || !strings.Contains(d.Summary, cause) || !d.NextRun.IsZero() {
			t.Errorf("%s: %s, %s, next run %v", schedule, d.State, d.Summary, d.NextRun)
		}
	}
}

func TestNextRun(t *testing.T) {
	d := Of(cronJob(map[string]string{jobrun.LabelSchedule: "@every 1h"}).Input)
	if d.State != satl.Healthy || !d.NextRun.Equal(ago(70).Add(time.Hour)) {
		t.Errorf("an hourly job: %s, next run %v", d.State, d.NextRun)
	}
	d = Of(cronJob(map[string]string{jobrun.LabelSchedule: "0 3 29 2 *"}).Input)
	if d.State != satl.Healthy || d.NextRun.Format("01-02 15:04") != "02-29 03:00" {
		t.Errorf("a job for leap days: %s, next run %v", d.State, d.NextRun)
	}
	if d = Of(cronJob(nil).Input); d.State != satl.Healthy || !d.NextRun.IsZero() {
		t.Errorf("a job without a schedule: %s, next run %v", d.State, d.NextRun)
	}
}

func TestStoppedCronJobIsHealthy(t *testing.T) {
	// Released clients stop a job with these labels.
	d := Of(cronJob(map[string]string{jobrun.LabelSchedule: "0 0 30 2 *", "satl.stack.stopped-schedule": "@daily"}).Input)
	if d.State != satl.Healthy || d.Summary != "stopped: its schedule is suspended" || !d.NextRun.IsZero() {
		t.Errorf("%s, %s, next run %v", d.State, d.Summary, d.NextRun)
	}
}
