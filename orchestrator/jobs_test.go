// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/depends"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/jobrun"
	"satld/internal/model/revision"
	"satld/internal/store/storepeek"
)

const deploys = api.UpdateServiceRequest_NONE

// jobSim runs jobs whose tasks take a minute, and fail if their image is "bad".
type jobSim struct {
	*sim
	mu       sync.Mutex
	attempts []*api.Task // the last state of each task that was told to start, oldest first
}

func simulateJobs(t *testing.T, run func(s *jobSim)) {
	t.Helper()
	simulate(t, 2, func(base *sim) {
		s := &jobSim{sim: base}
		s.rarePasses()
		s.setScript(func(t *api.Task) script {
			if t.JobIteration == nil {
				return good(t)
			}
			return script{lives: time.Minute, complete: imageOf(t) != "bad", err: "task: non-zero exit (3)", code: 3}
		})
		events, cancel := s.store.WatchQueue().Watch()
		defer cancel()
		go func() {
			for {
				select {
				case event := <-events:
					if e, ok := event.(api.EventUpdateTask); ok {
						s.note(e.Task)
					}
				case <-s.t.Context().Done():
					return
				}
			}
		}()
		run(s)
	})
}

func (s *jobSim) note(t *api.Task) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.IndexFunc(s.attempts, func(o *api.Task) bool { return o.ID == t.ID }); i >= 0 {
		s.attempts[i] = t
	} else if t.DesiredState == api.TaskStateCompleted {
		s.attempts = append(s.attempts, t)
	}
}

// after waits, and compares all attempts so far with a list such as "v1:complete v2:running".
func (s *jobSim) after(d time.Duration, want string) {
	s.t.Helper()
	time.Sleep(d)
	s.mu.Lock()
	defer s.mu.Unlock()
	var got []string
	for _, t := range s.attempts {
		got = append(got, imageOf(t)+":"+strings.ToLower(t.Status.State.String()))
	}
	if strings.Join(got, " ") != want {
		s.t.Fatalf("the attempts are %s, want [%s]", got, want)
	}
}

// createJob creates a job in a stack. By default it has one task, which is not retried.
func (s *jobSim) createJob(name string, changes ...func(*api.ServiceSpec)) {
	spec := simSpec(0, completions(1, 1))
	spec.Annotations.Name, spec.Task.Restart = name, runsOnce.Copy()
	inStack("v1")(&spec)
	for _, change := range changes {
		change(&spec)
	}
	s.update(func(tx store.Tx) error {
		return store.CreateService(tx, &api.Service{ID: name, Spec: spec, SpecVersion: &api.Version{}, JobStatus: &api.JobStatus{LastExecution: timestamp(time.Now())}})
	})
}

func (s *sim) changeJob(id string, kind api.UpdateServiceRequest_Rollback, change func(*api.ServiceSpec)) {
	s.update(func(tx store.Tx) error { return updateJob(tx, store.GetService(tx, id), kind, change) })
}

func (s *jobSim) run() (r jobrun.Run) {
	s.store.View(func(tx store.ReadTx) { r = jobrun.Of(storepeek.Service(tx, "job"), storepeek.TasksOf(tx, "job")) })
	return r
}

func completions(total, concurrent uint64) func(*api.ServiceSpec) {
	return func(spec *api.ServiceSpec) {
		spec.Mode = &api.ServiceSpec_ReplicatedJob{ReplicatedJob: &api.ReplicatedJob{TotalCompletions: total, MaxConcurrent: concurrent}}
	}
}

func onEachNode(spec *api.ServiceSpec) {
	spec.Mode = &api.ServiceSpec_GlobalJob{GlobalJob: &api.GlobalJob{}}
}

func retried(times uint64) func(*api.ServiceSpec) {
	return func(spec *api.ServiceSpec) {
		spec.Task.Restart = &api.RestartPolicy{Condition: api.RestartOnFailure, MaxAttempts: times}
	}
}

func forceRun(spec *api.ServiceSpec) { spec.Task.ForceUpdate++ }

func TestDeployStartsNoScheduledJob(t *testing.T) {
	simulateJobs(t, func(s *jobSim) {
		s.createJob("job", inStack("bad"), labels(jobrun.LabelSchedule, "@monthly"))
		s.after(3*time.Hour, "bad:failed")
		for _, change := range []func(*api.ServiceSpec){inStack("bad"), inStack("v2"), completions(2, 2), labels(jobrun.LabelSchedule, "@every 2h")} {
			s.changeJob("job", deploys, change)
			s.after(time.Minute, "bad:failed")
		}
		s.changeJob("job", revision.Restore, inStack("v1"))
		s.after(time.Hour, "bad:failed")
		s.after(65*time.Minute, "bad:failed v1:complete v1:complete")
		s.changeJob("job", deploys, func(spec *api.ServiceSpec) { delete(spec.Annotations.Labels, jobrun.LabelSchedule) })
		s.after(time.Hour, "bad:failed v1:complete v1:complete")
	})
}

func TestUpdateDuringARun(t *testing.T) {
	unstacked := labels(dockerlabel.Stack, "")
	for name, c := range map[string]struct {
		create, change func(*api.ServiceSpec)
		kind           api.UpdateServiceRequest_Rollback
		soon, later    string
	}{
		"migration":       {labels(), inStack("v2"), deploys, "v1:running", "v1:complete v2:complete"},
		"global job":      {onEachNode, inStack("v2"), deploys, "v1:running v1:running", "v1:complete v1:complete v2:complete v2:complete"},
		"cron job":        {labels(jobrun.LabelSchedule, "@daily"), inStack("v2"), deploys, "v1:running", "v1:complete"},
		"rollback":        {labels(), inStack("v0"), revision.Restore, "v1:running", "v1:complete"},
		"forced":          {labels(jobrun.LabelSchedule, "@daily"), forceRun, deploys, "v1:shutdown v1:running", "v1:shutdown v1:complete"},
		"outside a stack": {unstacked, unstacked, deploys, "v1:shutdown v1:running", "v1:shutdown v1:complete"},
	} {
		t.Run(name, func(t *testing.T) {
			simulateJobs(t, func(s *jobSim) {
				s.createJob("job", c.create)
				time.Sleep(20 * time.Second)
				s.changeJob("job", c.kind, c.change)
				s.after(20*time.Second, c.soon)
				s.after(time.Hour, c.later)
			})
		})
	}
}

func TestNewLeaderAddsNoAttempt(t *testing.T) {
	for name, c := range map[string]struct {
		change   func(*api.ServiceSpec)
		attempts int
	}{"no retry": {labels(), 1}, "more retries than history": {retried(7), 8}, "global": {onEachNode, 2}, "in turn": {completions(3, 1), 3}} {
		t.Run(name, func(t *testing.T) {
			simulateJobs(t, func(s *jobSim) {
				s.createJob("job", inStack("bad"), c.change)
				for range 40 {
					time.Sleep(31 * time.Second)
					s.newLeader()
				}
				s.after(time.Minute, strings.TrimSpace(strings.Repeat("bad:failed ", c.attempts)))
			})
		})
	}
}

func TestEndlessRetriesLeaveLittleBehind(t *testing.T) {
	simulateJobs(t, func(s *jobSim) {
		s.createJob("job", inStack("bad"), retried(0), labels(jobrun.LabelSchedule, "@daily"))
		time.Sleep(time.Hour)
		if run := s.run(); len(run.Tasks) > 5 || run.Failure() == nil {
			t.Errorf("%d tasks, failure %v", len(run.Tasks), run.Failure())
		}
		s.changeJob("job", deploys, inStack("v2"))
		s.await(3*time.Minute, "a retry with the new image completes", func() bool { return s.run().Complete() })
	})
}

func TestRollbackAbandonsAMigration(t *testing.T) {
	simulateJobs(t, func(s *jobSim) {
		s.createJob("job", retried(0))
		time.Sleep(2 * time.Minute)
		s.changeJob("job", deploys, inStack("bad"))
		s.after(62*time.Second, "v1:complete bad:failed")
		s.changeJob("job", revision.Restore, inStack("v1"))
		s.changeJob("job", deploys, inStack("v1"))
		s.after(time.Hour, "v1:complete bad:failed")
		s.changeJob("job", revision.Restore, inStack("bad"))
		s.after(time.Hour, "v1:complete bad:failed")
		s.changeJob("job", deploys, inStack("bad"))
		s.after(time.Second, "v1:complete bad:failed bad:running")
	})
}

func TestJobTimeoutIncludesRetries(t *testing.T) {
	simulateJobs(t, func(s *jobSim) {
		s.createJob("job", inStack("bad"), retried(0), completions(2, 1), labels(jobrun.LabelTimeout, "90s", jobrun.LabelSchedule, "@every 1h"))
		s.after(89*time.Second, "bad:failed bad:running")
		s.after(30*time.Minute, "bad:failed bad:shutdown")
		if got := ErrorOf(s.run().Failure()); got != "the run has exceeded its timeout of 1m30s" {
			t.Errorf("its error is %q", got)
		}
		s.after(29*time.Minute, "bad:failed bad:shutdown bad:running")
	})
}

func TestRunOnASilentNodeIsNotRepeated(t *testing.T) {
	simulateJobs(t, func(s *jobSim) {
		s.createJob("job", retried(0))
		s.after(time.Second, "v1:running")
		node := s.run().Tasks[0].NodeID
		s.down(node)
		s.after(time.Hour, "v1:running")
		s.up(node)
		s.after(time.Hour, "v1:complete")
	})
}

func TestGlobalJobAndLostNode(t *testing.T) {
	simulateJobs(t, func(s *jobSim) {
		s.down("n2")
		s.createJob("job", onEachNode, labels(jobrun.LabelSchedule, "@every 1h"))
		s.after(30*time.Second, "v1:running")
		s.up("n2")
		s.after(time.Second, "v1:running v1:running")
		s.down("n2")
		s.after(70*time.Minute, "v1:complete v1:running v1:complete")
		s.up("n2")
		s.after(10*time.Minute, "v1:complete v1:complete v1:complete")
	})
}

func TestJobWaitsForServiceAndMigration(t *testing.T) {
	simulateJobs(t, func(s *jobSim) {
		s.createJob("job", labels(depends.LabelAfter, "migrate"))
		s.createJob("migrate", labels(depends.LabelAfter, "web"))
		s.after(time.Hour, "")
		s.create(simSpec(1, nil))
		s.after(time.Hour, "v1:complete v1:complete")

		s.changeJob("job", deploys, inStack("bad")) // Docker's CLI writes in any order
		s.after(30*time.Second, "v1:complete v1:complete")
		s.changeJob("migrate", deploys, inStack("bad"))
		s.after(time.Hour, "v1:complete v1:complete bad:failed")
		s.changeJob("migrate", revision.Restore, inStack("v1"))
		s.after(time.Hour, "v1:complete v1:complete bad:failed")
		s.changeJob("job", revision.Restore, inStack("v1"))
		s.changeJob("job", deploys, forceRun)
		s.after(time.Hour, "v1:complete v1:complete bad:failed v1:complete")
	})
}

func TestJobWaitsForTheRestartOfItsDatabase(t *testing.T) {
	db := &api.Service{Spec: simSpec(1, nil)}
	old := &api.Task{Spec: *db.Spec.Task.Copy(), DesiredState: api.TaskStateRunning, Status: api.TaskStatus{State: api.TaskStateRunning}}
	job := &api.Service{Spec: simSpec(0, nil)}
	completions(1, 1)(&job.Spec)
	for image, waits := range map[string]int{"v1": 0, "v2": 1} {
		db.Spec.Task.GetContainer().Image = image
		if names := awaited(t, job, db, old); len(names) != waits {
			t.Errorf("with the database's spec at %s, the job waits for %v", image, names)
		}
	}
}

func TestIntervalThatSkipsKeepsRunning(t *testing.T) {
	simulateJobs(t, func(s *jobSim) {
		s.createJob("job", labels(jobrun.LabelSchedule, "@every 1h", jobrun.LabelMissed, "skip"))
		s.after(70*time.Minute, "v1:complete v1:complete")
		s.stopOrchestrator()
		time.Sleep(time.Hour)
		s.startOrchestrator()
		s.after(time.Hour, "v1:complete v1:complete v1:complete")
	})
}
