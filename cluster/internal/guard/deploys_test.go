// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/identity"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/internal/model/depends"
	"satld/internal/model/deploys"
	"satld/internal/model/facts"
	"satld/internal/model/stacks"
	"satld/internal/store/limits"
	"satld/internal/store/storepeek"
)

var (
	started = map[depends.Condition]bool{depends.Started: true}
	healthy = map[depends.Condition]bool{depends.Started: true, depends.Healthy: true}
	serves  = deploys.Observation{DeployVerdict: satl.DeployVerdict{Result: satl.ResultServing}, Meets: healthy}
	crashes = deploys.Observation{DeployVerdict: satl.DeployVerdict{Result: satl.ResultFailed}}
)

const afterWorker = "worker:service_healthy"

// depending is like specsOf, and gives the first service dependencies.
func depending(images, on string) []*api.ServiceSpec {
	specs := specsOf(images)
	specs[0].Annotations.Labels[depends.LabelCompose] = on
	return specs
}

func withPort80(spec *api.ServiceSpec) {
	spec.Endpoint = &api.EndpointSpec{Ports: []*api.PortConfig{{PublishedPort: 80, TargetPort: 80, PublishMode: api.PublishModeHost}}}
}

func (s shop) tryStart(d deploys.Deploy, specs []*api.ServiceSpec, remove ...string) (satl.DeployStatus, error) {
	d.ID, d.Stack = identity.NewID(), "shop"
	d.Add(specs, remove)
	return s.control.runDeploy(s.Context(), "", deploys.Request{Deploy: &d})
}

// start begins a deploy, and returns its ID.
func (s shop) start(d deploys.Deploy, specs []*api.ServiceSpec, remove ...string) string {
	s.Helper()
	status, err := s.tryStart(d, specs, remove...)
	s.must(nil, err)
	s.settle()
	return status.ID
}

func (s shop) stored(id string) (d *deploys.Deploy) {
	var err error
	s.store.View(func(tx store.ReadTx) { d, err = deploys.Get(tx, "shop", id) })
	s.must(nil, err)
	return d
}

// report continues a deploy with what the worker does, and checks its state.
func (s shop) report(id string, worker deploys.Observation, want satl.DeployState) satl.DeployStatus {
	s.Helper()
	report := deploys.Report{Services: map[string]deploys.Observation{"worker": worker}}
	status, err := s.control.runDeploy(s.Context(), "", deploys.Request{Deploy: s.stored(id), Report: &report})
	if err != nil || status.State != want {
		s.Fatalf("got %+v and %v, want %s", status, err, want)
	}
	s.settle()
	return status
}

func TestConditionsOfADeploy(t *testing.T) {
	for _, c := range []struct {
		on     string
		worker deploys.Observation
		want   satl.DeployState
	}{
		{"service_started", deploys.Observation{}, satl.DeployRunning},
		{"service_started", deploys.Observation{Meets: started}, satl.DeployDone},
		{"service_started", deploys.Observation{Stuck: true}, satl.DeployDone},
		{"service_started", crashes, satl.DeployDone},
		{"service_healthy", deploys.Observation{Meets: started, Stuck: true}, satl.DeployRunning},
		{"service_healthy", deploys.Observation{Meets: healthy}, satl.DeployDone},
		{"service_healthy", crashes, satl.DeployFailed},
		{"service_healthy:false:optional", deploys.Observation{Meets: started}, satl.DeployRunning},
		{"service_healthy:false:optional", crashes, satl.DeployDone},
		{"service_completed_successfully", deploys.Observation{Meets: healthy}, satl.DeployRunning},
	} {
		t.Run(c.on, func(t *testing.T) {
			s := newShop(t)
			id := s.start(deploys.Deploy{}, depending("web:2 worker:2", "worker:"+c.on))
			s.expect("web:1 worker:2", "2 rolling out")
			s.report(id, c.worker, c.want)
			if image := s.service("web").Spec.Task.GetContainer().Image; (image == "web:2") != (c.want == satl.DeployDone) {
				t.Errorf("web has the image %s", image)
			}
		})
	}
}

func TestMigrationWaitsForAnUnchangedDependency(t *testing.T) {
	s, specs := newShop(t), specsOf("web:2 worker:1")
	specs[0].Annotations.Labels[depends.LabelAfter] = "worker"
	facts.MarkMigration(specs[0].Annotations.Labels)
	s.start(deploys.Deploy{}, specs)
	if image := s.service("web").Spec.Task.GetContainer().Image; image != "web:1" {
		t.Errorf("the migration has the image %s before its dependency was seen healthy", image)
	}
}

// An update of a stack file waits for no dependency that it leaves as it is, which may be broken.
func TestUnchangedStartOrderHoldsNoUpdate(t *testing.T) {
	s, specs := newShop(t), specsOf("web:2 worker:1")
	specs[0].Annotations.Labels[depends.LabelAfter] = "worker"
	s.start(deploys.Deploy{}, specs)
	s.expect("web:2 worker:1", "2 completed")
}

func TestOtherCommandsEndADeploy(t *testing.T) {
	scale := func(replicas uint64) func(shop) {
		return func(s shop) {
			spec := s.service("web").Spec.Copy()
			spec.GetReplicated().Replicas = replicas
			s.updateEach(0, spec)
		}
	}
	for name, c := range map[string]struct {
		command func(shop)
		want    satl.DeployState
	}{
		"update":          {func(s shop) { s.updateEach(0, specsOf("web:3")...) }, satl.DeploySuperseded},
		"earlier client":  {func(s shop) { s.deploy(stacks.Step{}, "worker:3") }, satl.DeploySuperseded},
		"its rollback":    {func(s shop) { s.rollBack(1) }, satl.DeploySuperseded},
		"removal":         {func(s shop) { s.remove("web") }, satl.DeploySuperseded},
		"stop":            {scale(0), satl.DeploySuperseded},
		"scaling":         {scale(2), satl.DeployDone},
		"another service": {func(s shop) { s.start(deploys.Deploy{}, specsOf("cache:2")) }, satl.DeployDone},
		"the same file": {func(s shop) {
			s.report(s.start(deploys.Deploy{}, depending("web:2 worker:2", afterWorker)), serves, satl.DeployDone)
		}, satl.DeployDone},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t)
			id := s.start(deploys.Deploy{}, depending("web:2 worker:2", afterWorker))
			c.command(s)
			s.report(id, serves, c.want)
		})
	}
}

// A job that is rolled back starts no run, which must not count as the migration that a service waits for.
func TestRollbackOfAJobEndsADeploy(t *testing.T) {
	withJob := func(images string) []*api.ServiceSpec {
		specs := depending(images, "migrate:service_completed_successfully")
		specs[1].Mode = &api.ServiceSpec_ReplicatedJob{ReplicatedJob: &api.ReplicatedJob{MaxConcurrent: 1, TotalCompletions: 1}}
		return specs
	}
	s := newShop(t)
	s.must(s.send(stacks.Step{}, withJob("web:1 migrate:1")))
	s.settle()
	id := s.start(deploys.Deploy{}, withJob("web:2 migrate:2"))
	s.report(id, serves, satl.DeployRunning)
	s.revert("migrate")
	s.report(id, serves, satl.DeploySuperseded)
}

func TestDeployAfterARollback(t *testing.T) {
	s := newShop(t)
	s.deploy(stacks.Step{}, "worker:3")
	s.rollBack(1)
	s.report(s.start(deploys.Deploy{}, depending("web:2 worker:2", afterWorker)), serves, satl.DeployDone)
}

func TestRefusedLaterWriteChangesNothing(t *testing.T) {
	s, specs := newShop(t), depending("web:2 worker:2", afterWorker)
	specs[0].Task.GetContainer().Secrets[0].SecretID = "missing"
	if _, err := s.tryStart(deploys.Deploy{}, specs); err == nil || !strings.Contains(err.Error(), "secret not found") {
		t.Errorf("got %v", err)
	}
	s.expect("web:1 worker:1", "1 completed")
}

func TestHeldServiceKeepsItsSecret(t *testing.T) {
	s := newShop(t)
	s.start(deploys.Deploy{}, depending("web:2 worker:1", afterWorker))
	if _, err := s.RemoveSecret(s.Context(), &api.RemoveSecretRequest{SecretID: "secretb"}); err == nil {
		t.Error("the secret was removed")
	}
}

func TestWriteThatIsRefusedLaterUndoesTheDeploy(t *testing.T) {
	s := newShop(t)
	id := s.start(deploys.Deploy{Atomic: true}, depending("cache:2 worker:2", afterWorker))
	s.must(s.CreateService(s.Context(), &api.CreateServiceRequest{Spec: using("cache", "a")}))
	s.report(id, serves, satl.DeployRunning)
	if status := s.report(id, serves, satl.DeployFailed); !strings.Contains(status.Services[1].Text, "is not part of stack") {
		t.Errorf("got %+v", status)
	}
	s.expect("web:1 worker:1", "3 completed")
}

func TestRenamedServiceStaysUntilItsSuccessorsTurn(t *testing.T) {
	s, old, next := newShop(t), specsOf("web:1"), depending("site:2 worker:2", afterWorker)
	withPort80(old[0])
	withPort80(next[0])
	s.start(deploys.Deploy{}, old)
	id := s.start(deploys.Deploy{}, next, "web")
	s.expect("web:1 worker:2", "3 rolling out")
	s.report(id, serves, satl.DeployDone)
	s.expect("site:2 worker:2", "3 completed")
}

func TestPortMovesToADependency(t *testing.T) {
	s, old, next := newShop(t), specsOf("web:1"), depending("web:2 worker:2", afterWorker)
	withPort80(old[0])
	withPort80(next[1])
	s.start(deploys.Deploy{}, old)
	s.start(deploys.Deploy{}, next)
	s.expect("web:2 worker:2", "3 completed")
}

func TestUndoIncludesASupersededDeploy(t *testing.T) {
	s := newShop(t)
	first := s.start(deploys.Deploy{Atomic: true}, depending("web:2 worker:2", afterWorker))
	second := s.start(deploys.Deploy{Atomic: true}, depending("web:3 worker:3", afterWorker))
	if state := s.stored(first).State; state != satl.DeploySuperseded {
		t.Errorf("the first deploy is %s", state)
	}
	if back := s.stored(s.report(second, crashes, satl.DeployFailed).Undo); back.Returns != 1 {
		t.Errorf("it returns to release %d", back.Returns)
	}
	s.expect("web:1 worker:1", "4 completed")
}

func TestUndoLeavesWhatOthersHaveDeployed(t *testing.T) {
	s := newShop(t)
	id := s.start(deploys.Deploy{Atomic: true}, specsOf("worker:bad"))
	s.start(deploys.Deploy{}, specsOf("web:2"))
	s.report(id, crashes, satl.DeployFailed)
	s.expect("web:2 worker:1", "4 completed")
}

// A pipeline that is cancelled and repeated has two deploys of the same file. Both must learn of the rollback.
func TestUndoOfARepeatedDeploy(t *testing.T) {
	for first := range 2 {
		s := newShop(t)
		ids := []string{s.start(deploys.Deploy{Atomic: true}, specsOf("web:2 worker:bad")), s.start(deploys.Deploy{Atomic: true}, specsOf("web:2 worker:bad"))}
		undo := s.report(ids[first], crashes, satl.DeployFailed).Undo
		s.expect("web:1 worker:1", "3 completed")
		if other := s.stored(ids[1-first]); other.Running() || other.Undo != undo {
			t.Errorf("the other deploy is %+v", other)
		}
	}
}

func TestRecordsOfDeploysAreLimited(t *testing.T) {
	s := newShop(t)
	expect := func(want int) {
		s.store.View(func(tx store.ReadTx) {
			if got := len(storepeek.Resources(tx, deploys.ResourceKind)); got != want {
				t.Errorf("got %d records, want %d", got, want)
			}
		})
	}
	for range 3 * limits.StackReleases {
		s.start(deploys.Deploy{}, depending("web:2 worker:1", afterWorker))
	}
	expect(2 * limits.StackReleases)
	s.remove("web")
	s.remove("worker")
	expect(0)
}

func TestUndoLeavesAnEarlierFailure(t *testing.T) {
	s := newShop(t)
	s.start(deploys.Deploy{}, specsOf("web:bad"))
	s.report(s.start(deploys.Deploy{Atomic: true}, specsOf("web:bad worker:2")), crashes, satl.DeployFailed)
	s.expect("web:bad worker:1", "4 completed")
}
