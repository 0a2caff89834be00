// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/policy"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// specWith returns a stop-first spec with the preset and some changes. Each task reserves 1 GiB.
func specWith(replicas uint64, changes ...func(*api.ServiceSpec)) api.ServiceSpec {
	spec := simSpec(replicas, reserving(1))
	spec.Annotations.Labels = map[string]string{policy.Label: policy.Production}
	for _, change := range changes {
		change(&spec)
	}
	return spec
}

func reserving(gib int64) func(*api.ServiceSpec) {
	return func(spec *api.ServiceSpec) {
		spec.Task.Resources = &api.ResourceRequirements{Reservations: &api.Resources{MemoryBytes: gib << 30}}
	}
}

func withChosenOrder(spec *api.ServiceSpec) { spec.Update.Order = api.UpdateConfig_START_FIRST }

func withPresetOrder(spec *api.ServiceSpec) {
	withChosenOrder(spec)
	spec.Annotations.Labels[policy.LabelDerived] = policy.UpdateOrder.String()
}

func withPublishedPort(spec *api.ServiceSpec) {
	spec.Endpoint = &api.EndpointSpec{Ports: []*api.PortConfig{{PublishedPort: 8080, TargetPort: 80}}}
}

func withNodePort(spec *api.ServiceSpec) {
	spec.Endpoint = &api.EndpointSpec{Ports: []*api.PortConfig{{PublishMode: api.PublishModeHost, PublishedPort: 80, TargetPort: 80}}}
}

func withOnePerNode(spec *api.ServiceSpec) { spec.Task.Placement = &api.Placement{MaxReplicas: 1} }

func onEveryNode(spec *api.ServiceSpec) {
	spec.Mode = &api.ServiceSpec_Global{Global: &api.GlobalService{}}
}

func (s *sim) permitsStop(x *api.Task) bool {
	synctest.Wait()
	may, _ := MayReplace(s.view(), x.ID, time.Now())
	return may
}

// A goal is how far the successor must have come when the leader lets the old task stop.
type goal int

const (
	anyway goal = iota
	placed
	readied
	proved
	never
)

var replacing = [...]cause.Cause{cause.Update, cause.Canary, cause.Drain, cause.Shutdown, cause.Relief, cause.Rebalance, cause.Absence}

// kinds has the goals for each cause. The API refuses canaries and rebalancing for some kinds, but the leader must cope.
var kinds = map[string]struct {
	spec  api.ServiceSpec
	goals [len(replacing)]goal
}{
	"start-first":         {specWith(2, withPresetOrder), [...]goal{proved, proved, proved, proved, proved, proved, proved}},
	"single, start-first": {specWith(1, withPresetOrder, withPublishedPort), [...]goal{proved, proved, proved, proved, proved, proved, proved}},
	"single, no clients":  {specWith(1, withPresetOrder), [...]goal{readied, proved, readied, never, anyway, never, proved}},
	"stop-first":          {specWith(2), [...]goal{readied, proved, proved, proved, anyway, proved, proved}},
	"single, stop-first":  {specWith(1), [...]goal{readied, proved, readied, never, anyway, never, proved}},
	"host port":           {specWith(2, withNodePort), [...]goal{readied, proved, readied, never, anyway, proved, proved}},
	"file server":         {specWith(1, withSharedVolume), [...]goal{readied, proved, readied, never, anyway, never, placed}},
	"volume":              {specWith(1, withVolume), [...]goal{readied, proved, anyway, never, anyway, never, never}},
	"members":             {specWith(3, withMembers), [...]goal{readied, proved, anyway, never, anyway, never, never}},
	"global":              {specWith(0, onEveryNode, withPresetOrder), [...]goal{proved, proved, anyway, never, proved, never, never}},
	"global, host port":   {specWith(0, onEveryNode, withNodePort), [...]goal{readied, never, anyway, never, anyway, never, never}},
}

// obstacle is why a successor cannot start.
type obstacle struct {
	reaches goal
	script  script
	node    func(*api.Node)
	hangs   bool // it does not fail before its deadline
}

var obstacles = map[string]obstacle{
	"none":         {reaches: proved, script: slow(nil)},
	"no room":      {reaches: anyway, node: func(n *api.Node) { n.Description.Resources.MemoryBytes = 1 }},
	"no node":      {reaches: anyway, node: func(n *api.Node) { n.Spec.Availability = api.NodeAvailabilityPause }},
	"node refuses": {reaches: placed, script: script{prepare: time.Second, reject: "no such image, device or directory"}},
	"pull hangs":   {reaches: placed, script: script{prepare: time.Hour}, hangs: true},
	"crashes":      {reaches: readied, script: script{prepare: time.Second, start: -1, lives: time.Second, err: "task: non-zero exit (1)", code: 1}},
	"never passes": {reaches: readied, script: script{prepare: time.Second, start: -1}, hangs: true},
}

// provoke gives the leader a cause to replace a task.
func (s *sim) provoke(why cause.Cause, old *api.Task) {
	if why.Rules().Successor != cause.InRollout && traits.OfTask(old).Pinned() { // the allocator keeps it from other nodes
		s.mu.Lock()
		s.held = map[uint64]bool{old.Slot: true}
		s.mu.Unlock()
	}
	switch why {
	case cause.Update:
		s.image("v2")
	case cause.Canary:
		s.change(func(spec *api.ServiceSpec) {
			spec.Task.GetContainer().Image = "v2"
			spec.Annotations.Labels[traits.LabelCanaries] = "1"
			spec.Annotations.Labels[swarmspec.LabelPromoteAfter] = "5s"
		})
	case cause.Drain:
		s.drain(old.NodeID)
	case cause.Shutdown:
		s.announceShutdown(old.NodeID, true)
	case cause.Relief:
		s.reportCondition(old, condition.Condition{Health: condition.Replaceable})
	case cause.Rebalance:
		time.Sleep(nodeSettles)
		s.change(func(spec *api.ServiceSpec) { spec.Annotations.Labels[LabelRebalance] = "true" })
	case cause.Absence:
		s.down(old.NodeID)
	}
}

// settledTask creates a service, and returns the task of its first slot. That task's node is the busiest.
func (s *sim) settledTask(spec api.ServiceSpec) *api.Task {
	s.rarePasses()
	s.create(spec)
	time.Sleep(5 * time.Second)
	old := snapshot.New(s.view(), time.Now()).Slots[0].Last().Task
	other := simSpec(2, constrained("node.id=="+old.NodeID))
	other.Annotations.Name = "other"
	s.update(func(tx store.Tx) error {
		return store.CreateService(tx, &api.Service{ID: "other", Spec: other, SpecVersion: &api.Version{}})
	})
	time.Sleep(5 * time.Second)
	return old
}

// goalAtStop returns how far a successor has come when a task may stop, or never if that takes nearly a deadline.
func (s *sim) goalAtStop(why cause.Cause, old *api.Task) goal {
	for end := time.Now().Add(task.PendingLimit - 10*time.Second); time.Now().Before(end); time.Sleep(250 * time.Millisecond) {
		synctest.Wait()
		tasks := s.tasks()
		now := firstOf(tasks, func(t *api.Task) bool { return t.ID == old.ID })
		permitted := why == cause.Relief && s.permitsStop(old)
		if !permitted && !toldToStop(now) {
			continue
		}
		next := firstOf(tasks, func(t *api.Task) bool { return t.Slot == old.Slot && createdAt(t).After(task.Since(old)) })
		switch {
		case next == nil || !occupies(next):
			return anyway
		case next.Status.State < api.TaskStateReady:
			return placed
		case !serving(next):
			return readied
		}
		return proved
	}
	return never
}

// Each cause meets each kind of service, and each reason why a successor cannot start.
func TestEveryReplacement(t *testing.T) {
	for kindName, kind := range kinds {
		for i, why := range replacing {
			for obstacleName, o := range obstacles {
				t.Run(fmt.Sprintf("%s/%v/%s", kindName, why, obstacleName), func(t *testing.T) {
					t.Parallel()
					checkReplacement(t, kind.spec, why, o, kind.goals[i])
				})
			}
		}
	}
}

func checkReplacement(t *testing.T, spec api.ServiceSpec, why cause.Cause, o obstacle, want goal) {
	switch {
	case o.reaches >= want:
	case why == cause.Relief && !o.hangs:
		want = anyway // the unhealthy task may hold what its successor lacks
	default:
		want = never
	}
	simulate(t, 4, func(s *sim) {
		old := s.settledTask(spec)
		s.setScript(func(*api.Task) script { return o.script })
		for i := 1; i <= 4 && o.node != nil; i++ {
			s.node(fmt.Sprint("n", i), o.node)
		}
		s.provoke(why, old)
		if got := s.goalAtStop(why, old); got != want {
			t.Errorf("the old task stops at goal %d, want %d\n%s", got, want, s.dump())
		}
	})
}

// The successor needs what the old task holds. It is prepared all the same, and only then does the old task stop.
func TestSuccessorIsPreparedInPlace(t *testing.T) {
	for name, c := range map[string]struct {
		nodes int
		spec  api.ServiceSpec
	}{
		"host port":                  {2, specWith(2, withNodePort)},
		"host port, start-first":     {1, specWith(1, withNodePort, withChosenOrder)},
		"limit for each node":        {2, specWith(2, withOnePerNode)},
		"memory":                     {1, specWith(2, reserving(26))},
		"memory, the preset's order": {1, specWith(2, reserving(26), withPresetOrder)},
		"the same with one replica":  {1, specWith(1, reserving(40), withPresetOrder, withPublishedPort)},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, c.nodes, func(s *sim) {
				s.setScript(byImage(map[string]func(*api.Task) script{"missing": func(*api.Task) script { return script{reject: "no such image"} }}))
				s.settledTask(c.spec)
				before := ids(s.serving())
				s.image("missing")
				s.awaitStatus(api.UpdateStatus_PAUSED)
				if !slices.Equal(ids(s.serving()), before) || !strings.Contains(s.service().UpdateStatus.Message, "no such image") {
					t.Errorf("want the old tasks, and the node's reason\n%s", s.dump())
				}
				s.watch.reset()
				s.image("v2")
				s.await(task.PendingLimit, "the update completes", func() bool { return s.status() == "COMPLETED" })
				s.awaitServing("v2", len(before))
				s.wantFewest(len(before) - 1)
				if most := s.watch.most(); most > len(before) {
					t.Errorf("%d tasks ran in the room for %d", most, len(before))
				}
			})
		})
	}
}

func TestOrderHoldsWithoutNeed(t *testing.T) {
	for name, c := range map[string]struct {
		spec api.ServiceSpec
		end  api.UpdateStatus_UpdateState
	}{
		"the user has chosen it":         {specWith(2, reserving(26), withChosenOrder), api.UpdateStatus_PAUSED},
		"a stopping task frees the room": {specWith(2, reserving(20), withPresetOrder), api.UpdateStatus_COMPLETED},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, func(s *sim) {
				s.setScript(slow)
				s.settledTask(c.spec)
				s.watch.reset()
				s.image("v2")
				s.awaitStatus(c.end)
				s.wantFewest(2)
			})
		})
	}
}

// A task fails while the other node drains. Its successor needs the free port more than the stand-in does.
func TestDrainLeavesThePortToAnEmptySlot(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		s.settledTask(specWith(2, withNodePort))
		hung := firstOf(s.serving(), func(t *api.Task) bool { return t.NodeID == "n2" })
		s.reportCondition(hung, condition.Condition{Health: condition.Replaceable})
		s.watch.reset()
		s.drain("n1")
		s.awaitStandIn(api.TaskStatePending)
		s.fail(hung)
		if took := s.awaitEmpty(); took > time.Minute {
			t.Errorf("the drain took %v", took)
		}
		s.wantFewest(1)
	})
}

func TestPreparedStandInYieldsToAnEmptySlot(t *testing.T) {
	service := serviceOf(2)
	withNodePort(&service.Spec)
	old, standIn := taskAt(1, "n1", api.TaskStateRunning, time.Hour), taskAt(1, "n2", api.TaskStateReady, time.Second)
	standIn.DesiredState = api.TaskStateReady
	taskstate.Update(old, func(state *taskstate.State) { state.Drain.Since = epoch })
	taskstate.Update(standIn, func(state *taskstate.State) { state.Drain.StandsInFor = old.ID })
	v := View{Service: service, Tasks: []*api.Task{old, standIn, pendingTask(2, taskstate.PortInUse)}, Nodes: upNodes("n1", "n2")}
	v.Nodes["n1"].Spec.Availability = api.NodeAvailabilityDrain
	for _, task := range v.Tasks {
		task.Endpoint = &api.Endpoint{Spec: service.Spec.Endpoint, Ports: service.Spec.Endpoint.Ports}
	}
	if !plansStop(v, epoch, standIn) || plansStop(v, epoch, old) {
		t.Error("want only the stand-in to go")
	}
}
