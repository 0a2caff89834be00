// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/crontab"
	"satld/internal/model/jobrun"
	"satld/swarmspec"
)

// TestSchedule plans a job that is due every day at 3:00.
func TestSchedule(t *testing.T) {
	day := time.Date(2026, 12, 24, 0, 0, 0, 0, time.UTC)
	at := func(hours float64) time.Time { return day.Add(time.Duration(hours * float64(time.Hour))) }
	running := &api.Task{JobIteration: &api.Version{}, DesiredState: api.TaskStateCompleted, Status: api.TaskStatus{State: api.TaskStateRunning}}
	done := func(when time.Time) *api.Task {
		x := running.Copy()
		x.Status = api.TaskStatus{State: api.TaskStateCompleted, Timestamp: timestamp(when), AppliedAt: timestamp(when)}
		return x
	}
	for _, c := range []struct {
		name      string
		last, now time.Time
		task      *api.Task
		missed    string
		run       bool
		next      time.Time
	}{
		{"before", at(1), at(2), done(at(1)), "", false, at(3)},
		{"due", at(1), at(3), done(at(1)), "", true, time.Time{}},
		{"no leader at the time", at(1), at(9), done(at(1)), "", true, time.Time{}},
		{"no leader at the time, skip", at(1), at(9), done(at(1)), "skip", false, at(27)},
		{"skip, but in time", at(1), at(3.01), done(at(1)), "skip", true, time.Time{}},
		{"missed several", at(1), at(100), done(at(1)), "", true, time.Time{}},
		{"still running", at(1), at(3), running, "", false, time.Time{}},
		{"ended just now", at(1), at(3), done(at(3).Add(-time.Second)), "", true, time.Time{}},
		{"clock was set back", at(50), at(2), done(at(1)), "", false, at(3)},
	} {
		t.Run(c.name, func(t *testing.T) {
			service := serviceOf(1)
			service.Spec.Mode = &api.ServiceSpec_ReplicatedJob{ReplicatedJob: &api.ReplicatedJob{TotalCompletions: 1}}
			service.Spec.Annotations.Labels = map[string]string{jobrun.LabelSchedule: "0 3 * * *", jobrun.LabelMissed: c.missed}
			service.JobStatus = &api.JobStatus{LastExecution: timestamp(c.last)}
			result := Plan(View{Service: service, Tasks: []*api.Task{c.task}}, c.now)
			changes, next := result.Changes, result.Next
			if (len(changes) == 1) != c.run || !next.Equal(c.next) {
				t.Fatalf("%d changes, next look at %v; want run %v, %v", len(changes), next, c.run, c.next)
			}
			if c.run {
				if job := changes[0].Service.JobStatus; job.JobIteration.Index != 1 || !swarmspec.Time(job.LastExecution).Equal(c.now) {
					t.Errorf("the run's status is %v", job)
				}
			}
		})
	}
}

func TestParseSchedule(t *testing.T) {
	from := time.Date(2026, 12, 24, 0, 0, 0, 0, time.UTC)
	for text, want := range map[string]string{
		"0 3 * * *":                       "2026-12-24T03:00:00Z",
		" @daily ":                        "2026-12-25T00:00:00Z",
		"@every 90m":                      "2026-12-24T01:30:00Z",
		"CRON_TZ=Europe/Berlin 0 3 * * *": "2026-12-24T02:00:00Z",
		"CRON_TZ=Europe/Berlin":           "",
		"CRON_TZ=Atlantis/Main 0 3 * * *": "",
		"@every 5s":                       "",
		"61 * * * *":                      "",
		"* * * *":                         "",
		"":                                "",
		"TZ=":                             "",
		"0 0 30 2 *":                      "0001-01-01T00:00:00Z", // never
	} {
		got := ""
		if s, err := crontab.Parse(text); err == nil {
			got = s.Next(from).UTC().Format(time.RFC3339)
		}
		if got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

// TestScheduledJob runs a job every hour.
func TestScheduledJob(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.setScript(func(*api.Task) script { return script{lives: 10 * time.Minute, complete: true} })
		s.update(func(tx store.Tx) error {
			spec := simSpec(1, func(spec *api.ServiceSpec) {
				spec.Mode = &api.ServiceSpec_ReplicatedJob{ReplicatedJob: &api.ReplicatedJob{MaxConcurrent: 1, TotalCompletions: 1}}
				spec.Annotations.Labels = map[string]string{jobrun.LabelSchedule: "@every 1h"}
			})
			return store.CreateService(tx, &api.Service{ID: "web", Spec: spec, SpecVersion: &api.Version{}, JobStatus: &api.JobStatus{LastExecution: timestamp(time.Now())}})
		})
		time.Sleep(3*time.Hour + 30*time.Minute)
		runs := map[uint64]bool{}
		for _, x := range s.tasks() {
			if x.Status.State == api.TaskStateCompleted {
				runs[x.JobIteration.Index] = true
			}
		}
		if len(runs) != 4 { // at the creation, and after 1, 2 and 3 hours
			t.Errorf("%d runs in 3.5 hours, want 4\n%s", len(runs), s.dump())
		}
	})
}
