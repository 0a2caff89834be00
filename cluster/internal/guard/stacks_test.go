// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/identity"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/stacks"
	"satld/internal/store/limits"
	"satld/internal/store/storepeek"
	"satld/orchestrator"
)

// shop is a stack in a store without an orchestrator. The tests end its rollouts.
type shop struct {
	updates
	control *control
}

// newShop returns a stack whose first release has completed.
func newShop(t *testing.T) shop {
	u := newUpdates(t)
	s := shop{u, &control{ControlServer: u.limited, limited: u.limited, store: u.store, log: slog.Default()}}
	s.remove("web")
	s.deploy(stacks.Step{}, "web:1 worker:1")
	return s
}

// specsOf returns a spec for each image, as in "web:1 worker:2". Only version 1 has the secret a.
func specsOf(images string) (specs []*api.ServiceSpec) {
	for image := range strings.FieldsSeq(images) {
		name, version, _ := strings.Cut(image, ":")
		spec := using(name, "b")
		if version == "1" {
			spec = using(name, "a")
		}
		spec.Annotations.Labels = map[string]string{dockerlabel.Stack: "shop"}
		spec.Task.GetContainer().Image = image
		specs = append(specs, spec)
	}
	return specs
}

func (s shop) must(_ any, err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s shop) send(step stacks.Step, specs []*api.ServiceSpec) (stacks.Result, error) {
	step.Stack, step.Deploy = "shop", cmp.Or(step.Deploy, identity.NewID())
	for _, spec := range specs {
		encoded, err := spec.Marshal()
		s.must(nil, err)
		step.Specs = append(step.Specs, encoded)
	}
	return s.control.deployStack(s.Context(), "", step)
}

func (s shop) deploy(step stacks.Step, images string) {
	s.Helper()
	s.must(s.send(step, specsOf(images)))
	s.settle()
}

// settle gives each service a task that serves, and ends its rollout. That of an image with "bad" in its name pauses.
func (s shop) settle() {
	s.write(func(tx store.Tx) error {
		for _, t := range storepeek.Tasks(tx) {
			s.must(nil, store.DeleteTask(tx, t.ID))
		}
		for _, svc := range stacks.Services(tx, "shop") {
			svc = svc.Copy()
			svc.UpdateStatus = &api.UpdateStatus{State: api.UpdateStatus_COMPLETED}
			if strings.Contains(svc.Spec.Task.GetContainer().Image, "bad") {
				svc.UpdateStatus.State = api.UpdateStatus_PAUSED
			}
			s.must(nil, store.UpdateService(tx, svc))
			s.must(nil, store.CreateTask(tx, &api.Task{
				ID: identity.NewID(), ServiceID: svc.ID, Slot: 1, Spec: svc.Spec.Task,
				DesiredState: api.TaskStateRunning, Status: api.TaskStatus{State: api.TaskStateRunning},
			}))
		}
		return nil
	})
}

func (s shop) service(name string) (svc *api.Service) {
	s.store.View(func(tx store.ReadTx) { svc = storepeek.ServiceNamed(tx, name) })
	return svc
}

func (s shop) remove(name string) {
	s.must(s.control.RemoveService(s.Context(), &api.RemoveServiceRequest{ServiceID: s.service(name).ID}))
}

// updateEach updates services one by one, as Docker's client does.
func (s shop) updateEach(kind api.UpdateServiceRequest_Rollback, specs ...*api.ServiceSpec) {
	s.Helper()
	for _, spec := range specs {
		s.must(s.UpdateService(s.Context(), &api.UpdateServiceRequest{ServiceID: s.service(spec.Annotations.Name).ID, ServiceVersion: &api.Version{}, Spec: spec, Rollback: kind}))
	}
	s.settle()
}

func (s shop) revert(name string) {
	s.updateEach(api.UpdateServiceRequest_PREVIOUS, s.service(name).Spec.Copy())
}

func (s shop) view(view func(*stacks.Stack)) {
	s.store.View(func(tx store.ReadTx) { view(stacks.Read(tx, orchestrator.Revisions, "shop", time.Now())) })
}

func (s shop) rollBack(to uint64) {
	s.Helper()
	var plan stacks.Rollback
	var err error
	s.view(func(stack *stacks.Stack) { plan, err = stack.PlanRollback(to) })
	s.must(nil, err)
	s.must(s.send(stacks.Step{Returns: plan.To, Remove: append(plan.InTheWay, plan.Added...)}, plan.Specs))
	s.settle()
}

// expect checks the images of the services, and the current release.
func (s shop) expect(wantImages, wantRelease string) {
	s.Helper()
	var images []string
	s.store.View(func(tx store.ReadTx) {
		for _, svc := range stacks.Services(tx, "shop") {
			images = append(images, svc.Spec.Task.GetContainer().Image)
		}
	})
	slices.Sort(images)
	var release string
	s.view(func(stack *stacks.Stack) {
		release = fmt.Sprint(stack.Current().Number, " ", stack.Current().Outcome)
		if ahead, behind := stack.Halves(); len(ahead) > 0 {
			release += fmt.Sprint(": ", ahead, " without ", behind)
		}
	})
	if got := strings.Join(images, " "); got != wantImages || release != wantRelease {
		s.Fatalf("got %q in release %q, want %q in %q", got, release, wantImages, wantRelease)
	}
}

func TestHalfReleasedStack(t *testing.T) {
	for name, repair := range map[string]func(shop){
		"rollback":    func(s shop) { s.rollBack(0) },
		"deploy":      func(s shop) { s.deploy(stacks.Step{}, "web:1 worker:1") },
		"one service": func(s shop) { s.updateEach(0, specsOf("worker:1")...) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t)
			s.deploy(stacks.Step{}, "web:1 worker:1")
			s.expect("web:1 worker:1", "1 completed")
			for range 2 { // a retry is the same release
				s.deploy(stacks.Step{}, "web:bad worker:2")
				s.expect("web:bad worker:2", "2 failed: [worker] without [web]")
				s.revert("web")
				s.expect("web:1 worker:2", "2 failed: [worker] without [web]")
			}
			s.updateEach(0, specsOf("worker:3")...)
			s.expect("web:1 worker:3", "3 failed: [worker] without [web]")
			repair(s)
			s.expect("web:1 worker:1", "4 completed")
		})
	}
}

func TestFailureOfTheOnlyChangeLeavesNoMixture(t *testing.T) {
	s := newShop(t)
	s.deploy(stacks.Step{}, "web:bad worker:1")
	s.revert("web")
	s.expect("web:1 worker:1", "2 failed")
	s.updateEach(0, specsOf("worker:2")...)
	s.expect("web:1 worker:2", "3 completed")
}

func TestFailureThatOnlyTheClientSees(t *testing.T) {
	s := newShop(t)
	s.deploy(stacks.Step{Deploy: "a"}, "web:2 worker:2")
	s.setPorts("web", closedPort)
	s.must(s.send(stacks.Step{Deploy: "a", After: "a", Failed: []string{"web"}}, nil))
	s.expect("web:2 worker:2", "2 failed: [worker] without [web]")
	s.deploy(stacks.Step{}, "web:2 worker:2")
	s.expect("web:2 worker:2", "2 completed")
}

var closedPort = &condition.Ports{Closed: []condition.ClosedPort{{Proto: "tcp", Published: 8080, Target: 80}}}

// setPorts gives the task of a service closed ports, or with nil open ones.
func (s shop) setPorts(name string, closed *condition.Ports) {
	id := s.service(name).ID
	s.write(func(tx store.Tx) error {
		t := storepeek.TasksOf(tx, id)[0].Copy()
		t.Status = api.TaskStatus{State: api.TaskStateRunning}
		condition.Condition{Ports: closed}.Put(&t.Status)
		return store.UpdateTask(tx, t)
	})
}

func TestRecoveryOutlastsTheNextOutage(t *testing.T) {
	s := newShop(t)
	s.deploy(stacks.Step{Deploy: "a"}, "web:2 worker:2")
	s.setPorts("web", closedPort)
	s.must(s.send(stacks.Step{Deploy: "a", After: "a", Failed: []string{"web"}}, nil))
	save := func(want int) {
		t.Helper()
		s.write(func(tx store.Tx) error {
			all := stacks.Recovered(tx, orchestrator.Revisions, time.Now())
			if len(all) != want {
				t.Errorf("%d stacks have recovered, want %d", len(all), want)
			}
			for _, stack := range all {
				s.must(nil, stack.Save(tx))
			}
			return nil
		})
	}
	save(0)
	s.setPorts("web", nil)
	save(1)
	save(0)
	s.setPorts("web", closedPort)
	s.expect("web:2 worker:2", "2 completed")
}

func TestRepeatedRollbackStaysBack(t *testing.T) {
	s := newShop(t)
	s.deploy(stacks.Step{Remove: []string{"worker"}}, "web:2 cache:2")
	scaled := specsOf("web:2")[0]
	scaled.GetReplicated().Replicas, scaled.Task.ForceUpdate = 5, 1
	s.updateEach(0, scaled)
	s.expect("cache:2 web:2", "2 completed")
	for range 2 {
		s.rollBack(0)
		s.expect("web:1 worker:1", "3 completed")
	}
	if n := s.service("web").Spec.GetReplicated().Replicas; n != 5 {
		t.Errorf("%d replicas after the rollback, want 5", n)
	}
	s.rollBack(2)
	s.expect("cache:2 web:2", "4 completed")
}

func TestUnfinishedRollbackStillRejectsARelease(t *testing.T) {
	s := newShop(t)
	s.deploy(stacks.Step{}, "web:2 worker:2")
	s.must(s.send(stacks.Step{Returns: 1}, specsOf("web:1 worker:1")))
	s.expect("web:1 worker:1", "3 rolling out")
	s.deploy(stacks.Step{}, "web:bad worker:3")
	s.rollBack(0)
	s.expect("web:1 worker:1", "5 completed")
}

func TestStepIsWrittenWholeOrNotAtAll(t *testing.T) {
	s := newShop(t)
	specs := specsOf("cache:2 web:2")
	specs[1].Mode = &api.ServiceSpec_Global{Global: &api.GlobalService{}}
	if _, err := s.send(stacks.Step{Remove: []string{"worker"}}, specs); !errdefs.IsInvalidArgument(err) {
		t.Errorf("a change of the mode: %v", err)
	}
	s.must(s.CreateService(t.Context(), &api.CreateServiceRequest{Spec: using("foreign", "c")}))
	if _, err := s.send(stacks.Step{}, specsOf("web:2 foreign:2")); !errdefs.IsConflict(err) {
		t.Errorf("a service outside the stack: %v", err)
	}
	s.expect("web:1 worker:1", "1 completed")
}

func TestPortMovesWithinAStep(t *testing.T) {
	s := newShop(t)
	s.write(func(tx store.Tx) error {
		return store.CreateNetwork(tx, &api.Network{ID: "ingress", Spec: api.NetworkSpec{Ingress: true, Annotations: api.Annotations{Name: "ingress"}}})
	})
	publish := func(services ...int) (stacks.Result, error) {
		specs := specsOf("web:1 worker:1")
		for _, i := range services {
			specs[i].Endpoint = &api.EndpointSpec{Ports: []*api.PortConfig{{TargetPort: 80, PublishedPort: 80}}}
		}
		return s.send(stacks.Step{}, specs)
	}
	s.must(publish(1))
	s.must(publish(0))
	if _, err := publish(0, 1); !errdefs.IsInvalidArgument(err) {
		t.Errorf("one port for two services: %v", err)
	}
}

func TestLaterDeployEndsAnEarlierOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		s.deploy(stacks.Step{Deploy: "a", Later: []string{"web"}}, "worker:2")
		s.expect("web:1 worker:2", "2 rolling out")
		time.Sleep(2 * time.Minute) // its client seems to be gone
		s.expect("web:1 worker:2", "2 failed: [worker] without [web]")
		s.deploy(stacks.Step{Deploy: "b", Later: []string{"web"}}, "worker:3")
		s.deploy(stacks.Step{Deploy: "b", After: "b"}, "web:3")
		for _, late := range []stacks.Step{{Deploy: "a", After: "a"}, {Returns: 1, Undoes: 2}} {
			if _, err := s.send(late, specsOf("web:2")); !errdefs.IsConflict(err) {
				t.Errorf("%+v: %v", late, err)
			}
		}
		s.expect("web:3 worker:3", "3 completed")
	})
}

func TestSingleWritesMakeReleases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		s.updateEach(0, specsOf("web:2 worker:2")...)
		s.expect("web:2 worker:2", "2 completed")
		s.updateEach(0, specsOf("worker:3")...)
		time.Sleep(5 * time.Second)
		s.updateEach(0, specsOf("web:4")...)
		s.expect("web:4 worker:3", "4 completed")
		s.rollBack(2)
		s.expect("web:2 worker:2", "5 completed")
	})
}

func TestLastCompletedReleaseOutlastsFailures(t *testing.T) {
	s := newShop(t)
	resources := func() (n int) {
		s.store.View(func(tx store.ReadTx) { n = len(slices.Collect(storepeek.EachResource(tx, ""))) })
		return n
	}
	for i := range 50 {
		s.deploy(stacks.Step{Remove: []string{"web"}}, fmt.Sprintf("cache:bad%d worker:v%[1]d", i))
	}
	if n := resources(); n > 3*limits.StackReleases {
		t.Errorf("the store has %d records", n)
	}
	if _, err := s.RemoveSecret(t.Context(), &api.RemoveSecretRequest{SecretID: "secreta"}); err == nil || !strings.Contains(err.Error(), "until a release of stack shop") {
		t.Errorf("removing the secret of release 1: %v", err)
	}
	s.rollBack(0)
	s.expect("web:1 worker:1", "52 completed")
	s.remove("web")
	s.remove("worker")
	if n := resources(); n != 0 {
		t.Errorf("%d records have outlasted the stack", n)
	}
}

func TestNoRollbackReturnsToAStop(t *testing.T) {
	s := newShop(t)
	web := specsOf("web:2")[0]
	web.Task.Placement = &api.Placement{}
	s.must(s.send(stacks.Step{}, []*api.ServiceSpec{web}))
	s.settle()
	web.Task.Placement.Constraints = []string{"node.id==stopped"}
	s.updateEach(0, web)
	s.expect("web:2 worker:1", "2 completed")
	s.deploy(stacks.Step{}, "web:3")
	s.rollBack(0)
	s.expect("web:2 worker:1", "4 completed")
	if got := s.service("web").Spec.Task.Placement.Constraints; len(got) > 0 {
		t.Errorf("constraints: %s", got)
	}
}
