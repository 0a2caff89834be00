// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/depends"
	"satld/internal/model/policy"
	"satld/internal/store/storepeek"
	"satld/orchestrator/task"
)

type specChange = func(*api.ServiceSpec)

func dependsOn(name string) specChange {
	return labels(depends.LabelCompose, depends.Format([]depends.Dependency{{Name: name}}))
}

func withProbe(spec *api.ServiceSpec) {
	spec.Task.GetContainer().Healthcheck = &api.HealthConfig{Test: []string{"CMD", "true"}}
}

func onFailure(spec *api.ServiceSpec) { spec.Task.Restart.Condition = api.RestartOnFailure }

func asJob(spec *api.ServiceSpec) {
	onFailure(spec)
	spec.Mode = &api.ServiceSpec_ReplicatedJob{ReplicatedJob: &api.ReplicatedJob{MaxConcurrent: 1, TotalCompletions: 1}}
}

func twoAttempts(spec *api.ServiceSpec) { spec.Task.Restart.MaxAttempts = 2 }

func exitsAfter(d time.Duration) script {
	return script{lives: d, err: "task: non-zero exit (3)", code: 3}
}

func endsAfter(d time.Duration) script { return script{lives: d, complete: true} }

var neverPasses = script{start: -1, lives: 90 * time.Second, code: 1, err: "unhealthy: 1 probe failed, last exit code 1: no such table"}

// deployOther creates or updates a service beside web.
func (s *sim) deployOther(name, image string, changes ...specChange) {
	spec := simSpec(1, func(spec *api.ServiceSpec) {
		spec.Annotations.Name, spec.Task.GetContainer().Image = name, image
		for _, change := range changes {
			change(spec)
		}
	})
	s.update(func(tx store.Tx) error {
		svc := store.GetService(tx, name)
		if svc == nil {
			svc = &api.Service{ID: name, Spec: spec, SpecVersion: &api.Version{}}
			if spec.GetReplicatedJob() != nil {
				svc.JobStatus = &api.JobStatus{LastExecution: timestamp(time.Now())}
			}
			return store.CreateService(tx, svc)
		}
		svc.PreviousSpec, svc.PreviousSpecVersion, svc.SpecVersion = svc.Spec.Copy(), svc.SpecVersion, svc.Meta.Version.Copy()
		svc.Spec, svc.UpdateStatus = spec, nil
		return StoreUpdate(tx, svc, deploys, time.Now())
	})
}

// scriptRelease gives each task of web's version v2 the script that web returns, and those of other services that of their image.
func (s *sim) scriptRelease(web func(starts time.Time) script, others map[string]script) {
	s.setScript(func(t *api.Task) script {
		if imageOf(t) == "v2" {
			return web(task.StartedAt(t))
		}
		return others[imageOf(t)]
	})
}

// A release that fails until its dependencies are up runs soon afterwards, and has spent nothing.
func TestDependencyExcusesNewTasks(t *testing.T) {
	const takes = 4 * time.Minute
	scripts := map[string]script{
		"quick": endsAfter(time.Second), "migrates": endsAfter(takes), "starts": {start: takes}, "crashes": exitsAfter(time.Second),
	}
	dependencies := map[string]struct{ before, deploy func(*sim) }{
		"migration that has completed before": {
			func(s *sim) { s.deployOther("dep", "quick", onFailure) },
			func(s *sim) { s.deployOther("dep", "migrates", onFailure) },
		},
		"new migration": {deploy: func(s *sim) { s.deployOther("dep", "migrates", onFailure) }},
		"job":           {deploy: func(s *sim) { s.deployOther("dep", "migrates", asJob) }},
		"updated database": {
			func(s *sim) { s.deployOther("dep", "serves", withProbe, withData) },
			func(s *sim) { s.deployOther("dep", "starts", withProbe, withData) },
		},
		"database of a dependency": {
			func(s *sim) { s.deployOther("dep", "serves", withProbe, dependsOn("db")) },
			func(s *sim) { s.deployOther("db", "starts", withProbe) },
		},
	}
	services := map[string]struct {
		spec    api.ServiceSpec
		fails   script
		isFirst bool
	}{
		"with data":       {spec: presetSpec(1, withData, twoAttempts), fails: exitsAfter(time.Second)},
		"start-first":     {spec: presetSpec(3), fails: exitsAfter(time.Second)},
		"failing probe":   {spec: presetSpec(2, withProbe), fails: neverPasses},
		"exit code 0":     {spec: presetSpec(1, withData), fails: endsAfter(time.Second)},
		"no preset":       {spec: simSpec(2, nil), fails: exitsAfter(time.Second)},
		"in first deploy": {spec: presetSpec(1, withData, twoAttempts), fails: exitsAfter(time.Second), isFirst: true},
	}
	for dependencyName, dependency := range dependencies {
		for serviceName, c := range services {
			t.Run(dependencyName+"/"+serviceName, func(t *testing.T) {
				simulate(t, 2, func(s *sim) {
					upAt := time.Now().Add(2*time.Minute + takes)
					s.scriptRelease(func(starts time.Time) script {
						if starts.Before(upAt) {
							return c.fails
						}
						return script{}
					}, scripts)
					spec := *c.spec.Copy()
					dependsOn("dep")(&spec)
					if dependency.before != nil {
						dependency.before(s)
					}
					if !c.isFirst {
						s.create(spec)
					}
					time.Sleep(2 * time.Minute)
					dependency.deploy(s)
					if spec.Task.GetContainer().Image = "v2"; c.isFirst {
						s.create(spec)
					} else {
						s.image("v2")
					}
					time.Sleep(takes / 2)
					s.newLeader()
					time.Sleep(takes/2 + c.fails.lives + 3*time.Second)
					if s.images("v2") == 0 {
						t.Fatalf("the new version does not run\n%s", s.dump())
					}
					if !c.isFirst {
						s.expectEnd(2*time.Minute, updateCompletes)
					}
					if used := s.budget().Total; used > 0 {
						t.Errorf("%d restarts have counted\n%s", used, s.dump())
					}
					s.checkViolations()
				})
			})
		}
	}
}

// A task that its node keeps gets its whole time to start after the migration.
func TestStartDeadlineBeginsAfterTheMigration(t *testing.T) {
	for want, start := range map[api.UpdateStatus_UpdateState]time.Duration{updateCompletes: migrationTime + 30*time.Second, updateRollsBack: -1} {
		simulate(t, 2, func(s *sim) {
			s.scriptRelease(func(time.Time) script { return script{start: start} }, map[string]script{"migrates": endsAfter(migrationTime)})
			s.create(presetSpec(1, dependsOn("dep")))
			s.awaitServing("v1", 1)
			s.deployOther("dep", "migrates", onFailure, markMigration)
			s.image("v2")
			s.expectEnd(migrationTime+2*time.Minute, want)
		})
	}
}

// No dependency keeps a broken release from its rollback for longer than it is on its way.
func TestExcuseEnds(t *testing.T) {
	scripts := map[string]script{
		"migrates": endsAfter(2 * time.Minute), "quick": endsAfter(time.Second), "starts": {start: time.Minute},
		"crashes": exitsAfter(time.Second), "never passes": neverPasses, "hangs": {start: -1},
	}
	other := func(image string, changes ...specChange) func(*sim) {
		return func(s *sim) { s.deployOther("dep", image, changes...) }
	}
	listensNowhere := func(deploy func(*sim)) func(*sim) {
		return func(s *sim) {
			deploy(s)
			time.Sleep(time.Second)
			var tasks []*api.Task
			s.store.View(func(tx store.ReadTx) { tasks = storepeek.TasksOf(tx, "dep") })
			s.reportCondition(slices.MinFunc(tasks, newestFirst), condition.Condition{NoListener: true})
		}
	}
	withPreset := labels(policy.Label, policy.Production)
	for name, c := range map[string]struct {
		before, deploy func(*sim)
		excused        time.Duration // the rollback follows within 20 s
	}{
		"missing":               {},
		"unchanged":             {before: other("serves", withProbe)},
		"crashing before":       {before: other("crashes", onFailure)},
		"unhealthy before":      {before: other("never passes", withProbe)},
		"starting before":       {before: other("hangs", withProbe)},
		"waits for another":     {deploy: other("migrates", onFailure, labels(depends.LabelAfter, "missing"))},
		"cycle":                 {deploy: other("crashes", dependsOn("web"))},
		"migration fails":       {deploy: other("crashes", onFailure)},
		"job fails":             {deploy: other("crashes", asJob)},
		"migration ends":        {deploy: other("migrates", onFailure), excused: 2 * time.Minute},
		"database starts":       {deploy: other("starts", withProbe), excused: time.Minute},
		"database has no node":  {deploy: other("serves", constrained("node.labels.a==b")), excused: task.PendingLimit},
		"database never passes": {deploy: other("never passes", withProbe), excused: StartWait(&api.Task{Spec: simSpec(1, withProbe).Task})},
		"no probe":              {deploy: other("serves", withPreset, onFailure), excused: 30 * time.Second},
		"does not listen yet":   {deploy: listensNowhere(other("serves", withPreset)), excused: task.StartLimit},
		"new worker":            {deploy: listensNowhere(other("serves", withPreset, onFailure)), excused: 10 * time.Minute},
		"updated worker":        {before: other("serves", onFailure), deploy: other("works", onFailure), excused: 30 * time.Second},
		"migration hangs":       {before: other("quick", onFailure), deploy: other("serves", onFailure), excused: time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 2, func(s *sim) {
				s.scriptRelease(func(time.Time) script { return exitsAfter(time.Second) }, scripts)
				s.create(presetSpec(1, withData, dependsOn("dep")))
				if c.before != nil {
					c.before(s)
				}
				time.Sleep(4 * time.Minute)
				if c.deploy != nil {
					c.deploy(s)
				}
				s.image("v2")
				took := s.await(c.excused+20*time.Second, "the rollback begins", func() bool { return s.service().Spec.Task.GetContainer().Image == "v1" })
				if took < c.excused {
					t.Errorf("rolled back after %v, want %v", took, c.excused)
				}
				s.expectEnd(time.Minute, updateRollsBack)
			})
		})
	}
}

func TestBudgetWithoutThePresetCountsEveryFailure(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		s.setScript(byImage(map[string]func(*api.Task) script{"v1": failsAfter(time.Second)}))
		s.deployOther("dep", "migrates", onFailure, markMigration)
		spec := simSpec(1, twoAttempts)
		dependsOn("dep")(&spec)
		s.create(spec)
		s.await(time.Minute, "the budget is exhausted", func() bool { return len(s.tasks()) > 0 && s.budget().Exhausted })
	})
}
