// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/docker/go-events"
	"github.com/moby/swarmkit/v2/api"
	swarm "github.com/moby/swarmkit/v2/manager/orchestrator"
	"github.com/moby/swarmkit/v2/manager/state"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"pgregory.net/rapid"

	"satld/cluster/internal/volumestate"
	"satld/internal/store/storepeek"
	"satld/internal/store/storewatch"
)

// wholeView is a view that omits nothing.
func wholeView(tx store.ReadTx) (v allocView, err error) {
	v, err = readAllocView(tx, defaultPool, scope{full: true})
	v.tasks, v.bystanders = storepeek.Tasks(tx), nil
	slices.SortStableFunc(v.tasks, func(a, b *api.Task) int { return cmp.Compare(a.Slot, b.Slot) })
	return v, err
}

func randomService(t *rapid.T, id string) *api.Service {
	c := &api.ContainerSpec{}
	s := &api.Service{ID: id, Spec: api.ServiceSpec{Annotations: api.Annotations{Name: id}, Task: api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: c}}}}
	for _, option := range rapid.SliceOfNDistinct(rapid.IntRange(0, 7), 0, 3, rapid.ID).Draw(t, "options") {
		switch option {
		case 0, 1:
			s.Spec.Task.Networks = append(s.Spec.Task.Networks, &api.NetworkAttachmentConfig{Target: fmt.Sprint("net", option)})
		case 2:
			s.Spec.Networks = []*api.NetworkAttachmentConfig{{Target: "net1"}}
		case 3:
			s.Spec.Endpoint = &api.EndpointSpec{Ports: []*api.PortConfig{ingress(80, 80)}}
		case 4:
			s.Spec.Endpoint = &api.EndpointSpec{}
		case 5:
			c.Mounts = []api.Mount{{Type: api.MountTypeVolume, Source: "data"}}
		case 6:
			s.Spec.Task.Placement = &api.Placement{Platforms: []*api.Platform{{OS: "linux", Architecture: "amd64"}}}
		case 7:
			s.Spec.Task.Networks = append(s.Spec.Task.Networks, asksFor(rapid.SampledFrom([]string{"", "10.1.0.3", fixedIP}).Draw(t, "address"))...)
		}
	}
	return s
}

// changeRandomly makes one change as a client, the orchestrator, the scheduler or a node would.
func changeRandomly(t *rapid.T, s *store.MemoryStore, step int) error {
	pick := func(prefix string) string { return fmt.Sprint(prefix, rapid.IntRange(0, 1).Draw(t, prefix)) }
	kind, node, volumes := rapid.IntRange(0, 11).Draw(t, "kind"), pick("node"), &volumestate.Leader{Store: s}
	switch kind {
	case 0:
		_, _ = volumes.Receive(t.Context(), node, volumestate.Report{Volumes: []volumestate.Reported{{Name: "data"}}}) // the node may be missing
		return nil
	case 1:
		_ = volumes.Hold(volumestate.Hold{ID: fmt.Sprint("hold", step), Volume: "data", NodeID: node}) // or the volume held
		return nil
	}
	return s.Update(func(tx store.Tx) error {
		tasks, service := storepeek.Tasks(tx), storepeek.Service(tx, pick("service"))
		switch {
		case kind == 2:
			n := &api.Node{ID: node, Description: &api.NodeDescription{Platform: &api.Platform{OS: rapid.SampledFrom([]string{"linux", "freebsd"}).Draw(t, "os")}}}
			if old := storepeek.Node(tx, node); old != nil {
				n.Attachments = old.Attachments
				return store.UpdateNode(tx, n)
			}
			return store.CreateNode(tx, n)
		case kind == 3:
			id := pick("net")
			if store.GetNetwork(tx, id) != nil {
				return store.DeleteNetwork(tx, id)
			}
			return store.CreateNetwork(tx, overlay(id, ""))
		case service == nil:
			return ignoreExisting(store.CreateService(tx, randomService(t, pick("service"))))
		case kind == 4:
			service.PreviousSpec, service.Spec = service.Spec.Copy(), randomService(t, service.ID).Spec
			return store.UpdateService(tx, service)
		case kind == 5:
			return store.DeleteService(tx, service.ID)
		case kind < 9 || len(tasks) == 0:
			task := swarm.NewTask(nil, service, uint64(step%3), "")
			task.ID = fmt.Sprint("task", step)
			return store.CreateTask(tx, task)
		}
		task := rapid.SampledFrom(tasks).Draw(t, "task")
		switch task.Status.State {
		case api.TaskStatePending:
			task.NodeID, task.Status.State = node, api.TaskStateRunning
		case api.TaskStateRunning:
			task.Status.State = api.TaskStateFailed
		default:
			return store.DeleteTask(tx, task.ID)
		}
		return store.UpdateTask(tx, task)
	})
}

func ignoreExisting(err error) error {
	if errors.Is(err, store.ErrNameConflict) || errors.Is(err, store.ErrExist) {
		return nil
	}
	return err
}

// noteAll returns the scope of the events so far.
func noteAll(s *store.MemoryStore, changes <-chan events.Event) (in scope) {
	end := &api.Version{}
	s.WatchQueue().Publish(state.EventCommit{Version: end})
	for e := range changes {
		if commit, ok := e.(state.EventCommit); ok && commit.Version == end {
			break
		}
		in.note(e)
	}
	return in
}

// outcome describes a plan without what a partial view leaves for later.
func outcome(p allocPlan, partial allocView, in scope, wasNew func(id string) bool) string {
	tasks := slices.DeleteFunc(slices.Clone(p.tasks), func(t *api.Task) bool { return !in.full && !in.placements && !wasNew(t.ID) })
	var claims []string
	for _, c := range slices.Concat(p.claims.put, p.claims.deleted) {
		if c.VIP || !partial.unread[c.NetworkID] {
			claims = append(claims, fmt.Sprint(c))
		}
	}
	slices.Sort(claims)
	return fmt.Sprintln(slices.Sorted(maps.Keys(p.endpoints)), p.networks, p.nodes, tasks, claims)
}

func TestPartialPassesAgreeWithWholeOnes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		must := func(err error) {
			if err != nil {
				t.Fatal(err)
			}
		}
		s := store.NewMemoryStore(nil)
		defer s.Close()
		changes, cancel := storewatch.Watch(s.WatchQueue())
		defer cancel()
		must(s.Update(func(tx store.Tx) error {
			chosen := overlay("net", fixedSubnet)
			if rapid.Bool().Draw(t, "on a LAN") {
				chosen = lanNet(api.IPAMConfig{Subnet: fixedSubnet, Range: "10.1.0.0/29"})
			}
			return errors.Join(store.CreateNetwork(tx, ingressNet()), store.CreateNetwork(tx, overlay("net0", "")), store.CreateNetwork(tx, chosen),
				store.CreateNode(tx, &api.Node{ID: "node0"}))
		}))
		a, now := New(s, defaultPool, slog.New(slog.DiscardHandler)), time.Unix(1e9, 0)
		for step := range 25 {
			must(changeRandomly(t, s, step))
			in := noteAll(s, changes)
			s.View(func(tx store.ReadTx) {
				partial, err := readAllocView(tx, defaultPool, in)
				whole, wholeErr := wholeView(tx)
				must(errors.Join(err, wholeErr))
				wasNew := func(id string) bool { return storepeek.Task(tx, id).Status.State == api.TaskStateNew }
				got, want := outcome(planReadOnly(partial, now), partial, in, wasNew), outcome(planReadOnly(whole, now), partial, in, wasNew)
				if got != want {
					t.Fatalf("in the scope %+v, the plan is\n%swant\n%s", in, got, want)
				}
			})
			must(errors.Join(a.pass(in, now)))
			noteAll(s, changes) // its own writes must not be what makes the next pass complete
		}
	})
}

// The running task has taken the volume, so the pending one must not be bound to it.
func TestPassReadsTheTasksOfARemovedService(t *testing.T) {
	s := store.NewMemoryStore(nil)
	defer s.Close()
	runs, pending := placementRow{}.task("runs", 1, 1), placementRow{}.task("pending", 2, 2)
	runs.NodeID, runs.Status.State, pending.Status.State = "n1", api.TaskStateRunning, api.TaskStatePending
	err := s.Update(func(tx store.Tx) error {
		return errors.Join(store.CreateNode(tx, &api.Node{ID: "n1"}), store.CreateTask(tx, runs), store.CreateTask(tx, pending))
	})
	_, reportErr := (&volumestate.Leader{Store: s}).Receive(t.Context(), "n1", volumestate.Report{Volumes: []volumestate.Reported{{Name: "data"}}})
	if err := errors.Join(err, reportErr); err != nil {
		t.Fatal(err)
	}
	s.View(func(tx store.ReadTx) {
		v, err := readAllocView(tx, defaultPool, scope{placements: true})
		if changed := planReadOnly(v, time.Now()).tasks; err != nil || len(changed) > 0 {
			t.Errorf("the pass changes %v, error %v", changed, err)
		}
	})
}

func TestAheadAgreesWithAPass(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := store.NewMemoryStore(nil)
		defer s.Close()
		service := randomService(t, "web")
		task := swarm.NewTask(nil, service, 1, "")
		node := &api.Node{ID: "n", Description: &api.NodeDescription{Platform: &api.Platform{OS: rapid.SampledFrom([]string{"linux", "freebsd"}).Draw(t, "os")}}}
		if err := s.Update(func(tx store.Tx) error {
			return errors.Join(store.CreateNetwork(tx, ingressNet()), store.CreateNetwork(tx, overlay("net0", "")), store.CreateNetwork(tx, overlay("net1", "")),
				store.CreateNetwork(tx, overlay("net", fixedSubnet)), store.CreateNode(tx, node), store.CreateService(tx, service), store.CreateTask(tx, task))
		}); err != nil {
			t.Fatal(err)
		}
		a := New(s, defaultPool, slog.New(slog.DiscardHandler))
		a.Ahead(service, []*api.Task{task})
		if err := errors.Join(a.pass(scope{}, time.Now())); err != nil {
			t.Fatal(err)
		}
		var want *api.Task
		s.View(func(tx store.ReadTx) { want = store.GetTask(tx, task.ID) })
		task.Status.Timestamp = want.Status.Timestamp
		if competes := len(want.Networks) > 0 || hasVolumes(want); competes && task.Status.State != api.TaskStateNew || !competes && task.String() != want.String() {
			t.Fatalf("ahead: %v\npass:  %v", task, want)
		}
	})
}

// A task in a network of its own costs the same beside few and many others.
func TestPassDoesNotGrowWithTheTasks(t *testing.T) {
	cost := func(others int) float64 {
		s := store.NewMemoryStore(nil)
		defer s.Close()
		add := func(id string, tasks int) {
			service := &api.Service{ID: id, Spec: api.ServiceSpec{Annotations: api.Annotations{Name: id}, Task: api.TaskSpec{Networks: []*api.NetworkAttachmentConfig{{Target: id}}}}}
			if err := s.Update(func(tx store.Tx) error {
				err := store.CreateService(tx, service)
				for slot := range tasks {
					err = errors.Join(err, store.CreateTask(tx, swarm.NewTask(nil, service, uint64(slot), "")))
				}
				return err
			}); err != nil {
				t.Fatal(err)
			}
		}
		add("large", others)
		err := s.Update(func(tx store.Tx) error {
			return errors.Join(store.CreateNetwork(tx, overlay("large", "10.1.0.0/16")), store.CreateNetwork(tx, overlay("small", "")))
		})
		lack, passErr := New(s, defaultPool, slog.Default()).pass(scope{full: true}, time.Now())
		if err := errors.Join(err, lack, passErr); err != nil {
			t.Fatal(err)
		}
		add("small", 1)
		return testing.AllocsPerRun(3, func() {
			s.View(func(tx store.ReadTx) {
				if v, err := readAllocView(tx, defaultPool, scope{}); err != nil || len(planAllocation(v, time.Now()).tasks) != 1 {
					t.Errorf("the task is not allocated: %v", err)
				}
			})
		})
	}
	if few, many := cost(20), cost(500); many > 1.2*few {
		t.Errorf("%v allocations beside 500 tasks, %v beside 20", many, few)
	}
}

func TestIdlePassDoesNotGrowWithTheNodes(t *testing.T) {
	cost := func(nodes int) float64 {
		s := store.NewMemoryStore(nil)
		defer s.Close()
		if err := s.Update(func(tx store.Tx) (err error) {
			for i := range nodes {
				err = errors.Join(err, store.CreateNode(tx, &api.Node{ID: fmt.Sprint(i)}))
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
		a := New(s, defaultPool, slog.Default())
		return testing.AllocsPerRun(3, func() {
			if err := errors.Join(a.pass(scope{placements: true}, time.Now())); err != nil {
				t.Error(err)
			}
		})
	}
	if few, many := cost(1), cost(500); many > 1.1*few {
		t.Errorf("%v allocations beside 500 nodes, %v beside one", many, few)
	}
}
