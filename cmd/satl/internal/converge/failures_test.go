// SPDX-License-Identifier: BSD-2-Clause

package converge

import (
	"strings"
	"testing"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/context/docker"
	"github.com/docker/cli/cli/streams"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"

	"satld/api/satl"
	"satld/cmd/satl/internal/daemontest"
)

func TestFailuresOfThisCommand(t *testing.T) {
	t.Parallel()
	before, since := daemontest.Now.Add(-time.Hour), daemontest.Now.Add(time.Hour)
	problem := func(kind satl.ProblemKind, task string, at time.Time) *satl.Problem {
		return &satl.Problem{Kind: kind, Cause: "the cause", Advice: "the advice", TaskID: task, At: at}
	}
	updated, undone := &satl.Rollout{State: swarm.UpdateStateCompleted, Started: since}, &satl.Rollout{State: swarm.UpdateStateRollbackCompleted}
	for name, tc := range map[string]struct {
		d      satl.Diagnosis
		waited time.Duration
		want   string
	}{
		"new task":                   {satl.Diagnosis{State: satl.Down, Problem: problem(satl.Exits, "new", since)}, 0, "is down"},
		"replaced spec":              {satl.Diagnosis{State: satl.Down, Problem: problem(satl.Exits, "outdated", since)}, 0, ""},
		"unchanged spec":             {satl.Diagnosis{State: satl.Degraded, Problem: problem(satl.Constraint, "current", before)}, 0, "is degraded"},
		"no task":                    {satl.Diagnosis{State: satl.Down, Problem: problem(satl.Constraint, "", before)}, 0, "is down"},
		"deleted task":               {satl.Diagnosis{State: satl.Down, Problem: problem(satl.Exits, "gone", since)}, 0, "is down"},
		"task deleted long ago":      {satl.Diagnosis{State: satl.Down, Problem: problem(satl.Exits, "gone", before)}, 0, ""},
		"rolled back":                {satl.Diagnosis{State: satl.Healthy, Rollout: undone, LastFailure: problem(satl.Exits, "new", since)}, 0, "had a failure"},
		"restart of replaced spec":   {satl.Diagnosis{State: satl.Healthy, Rollout: updated, LastFailure: problem(satl.Exits, "new", since)}, 0, ""},
		"deleted before the rollout": {satl.Diagnosis{State: satl.Healthy, Rollout: updated, LastFailure: problem(satl.Exits, "gone", since)}, 0, ""},
		"updated spec":               {satl.Diagnosis{State: satl.Down, Rollout: updated, Problem: problem(satl.Exits, "current", since)}, 0, "is down"},
		"earlier failure":            {satl.Diagnosis{State: satl.Healthy, LastFailure: problem(satl.Exits, "current", before)}, 0, ""},
		"excused failure":            {satl.Diagnosis{State: satl.Updating, LastFailure: &satl.Problem{TaskID: "new", At: since, Tentative: true}}, patience, ""},
		"start":                      {satl.Diagnosis{State: satl.Updating, Problem: problem(satl.ProbeFails, "new", since)}, 0, ""},
		"slow start":                 {satl.Diagnosis{State: satl.Updating, Problem: problem(satl.ProbeFails, "new", since)}, patience, stillStarts},
		"wait for another service":   {satl.Diagnosis{State: satl.Down, Problem: problem(satl.Waiting, "new", since)}, 0, ""},
	} {
		tc.d.ID, tc.d.Name = "s1", "web"
		old := swarm.Task{Meta: swarm.Meta{CreatedAt: before}}
		d, _ := daemontest.Answering(t, map[string]any{
			"GET /tasks":     []swarm.Task{{ID: "current"}},
			"GET /tasks/new": swarm.Task{Meta: swarm.Meta{CreatedAt: since}}, "GET /tasks/outdated": old, "GET /tasks/current": old,
		})
		api, err := client.NewClientWithOpts(client.WithHost("unix://" + d.Socket))
		if err != nil {
			t.Fatal(err)
		}
		f, status := NewFailures(fakeCli{api: api}), daemontest.StatusOf(0, tc.d)
		f.began = f.began.Add(-tc.waited)
		got := f.News(t.Context(), status)
		if tc.want == "" && got != "" || tc.want != "" && (!strings.HasPrefix(got, "service web "+tc.want) || !strings.Contains(got, "the advice") || f.causes["s1"] != "web: the cause") {
			t.Errorf("%s: got %q and %q, want %q", name, got, f.causes, tc.want)
		}
		if again := f.News(t.Context(), status); again != "" {
			t.Errorf("%s: repeats %q", name, again)
		}
	}
}

func TestFailureOfAJobIsPrintedOnce(t *testing.T) {
	t.Parallel()
	log := []string{"no such table"}
	job := satl.Diagnosis{ID: "j", Name: "migrate", State: satl.Down, Problem: &satl.Problem{Kind: satl.Exits, Cause: "crashes", Console: log}}
	web := satl.Diagnosis{ID: "w", Name: "web", State: satl.Updating, Problem: &satl.Problem{Kind: satl.Waiting, Job: "migrate", Cause: "job migrate: crashes", Console: log}}
	for _, services := range [][]satl.Diagnosis{{job, web}, {web}} {
		f := NewFailures(fakeCli{})
		f.began = f.began.Add(-patience)
		if got := f.News(t.Context(), satl.Status{Services: services}); strings.Count(got, log[0]) != 1 {
			t.Errorf("for %d services: %s", len(services), got)
		}
	}
}

func TestCauseOfASlowStartIsNotRepeated(t *testing.T) {
	t.Parallel()
	f := NewFailures(fakeCli{})
	f.began = f.began.Add(-patience)
	var got string
	for _, state := range []satl.State{satl.Updating, satl.Down, satl.Degraded} {
		web := satl.Diagnosis{ID: "w", Name: "web", State: state, Problem: &satl.Problem{Kind: satl.ProbeFails, Cause: "HTTP 404"}}
		got += f.News(t.Context(), satl.Status{Services: []satl.Diagnosis{web}})
	}
	if want := "service web is still starting:\n  cause: HTTP 404\nservice web is down, for the cause above\n"; got != want {
		t.Errorf("got:\n%s", got)
	}
}

type fakeCli struct {
	command.Cli
	api client.APIClient
}

func (c fakeCli) Client() client.APIClient      { return c.api }
func (fakeCli) Err() *streams.Out               { return streams.NewOut(nil) }
func (fakeCli) DockerEndpoint() docker.Endpoint { return docker.Endpoint{} }
