// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"strconv"
	"strings"
	"testing"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/scheduler"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/internal/volumestate"
	"satld/internal/model/liveness"
	"satld/test/fieldcase"
	"satld/test/testutil"
)

// placementRow is a row of the table placement: a new task, and what the store holds.
type placementRow struct {
	Nodes      map[string]string `yaml:"nodes"`      // up, down, drained or paused
	Has        map[string]string `yaml:"has"`        // the nodes with each volume; n2<n1 means that it was on n1 before, n1! that the service used it last
	Moving     string            `yaml:"moving"`     // volume data is held on a node, or moved: n1>n2
	Tasks      []string          `yaml:"tasks"`      // others of the service, oldest first: slot, node, state
	Mounts     []string          `yaml:"mounts"`     // names of the task's volumes; default data
	Slot       uint64            `yaml:"slot"`       // default 1
	Constraint string            `yaml:"constraint"` // of the service
	Elsewhere  bool              `yaml:"elsewhere"`  // the volume is on a file server
	Global     string            `yaml:"global"`     // the node of the task, if the service is global
	Node       string            `yaml:"node"`       // where it must run; "" is anywhere
	Wait       string            `yaml:"wait"`       // a part of the reason why it must wait
}

func (r placementRow) task(id string, slot uint64, at int64) *api.Task {
	t := &api.Task{ID: id, ServiceID: "db", Slot: slot, DesiredState: api.TaskStateRunning, Meta: api.Meta{CreatedAt: &gogotypes.Timestamp{Seconds: at}}}
	t.ServiceAnnotations.Name = "shop_db"
	t.Spec.Placement = &api.Placement{}
	if r.Constraint != "" {
		t.Spec.Placement.Constraints = []string{r.Constraint}
	}
	spec := &api.ContainerSpec{}
	if len(r.Mounts) == 0 {
		r.Mounts = []string{"data"}
	}
	for _, name := range r.Mounts {
		m := api.Mount{Type: api.MountTypeVolume, Source: name, Target: "/" + name}
		if r.Elsewhere {
			m.VolumeOptions = &api.Mount_VolumeOptions{DriverConfig: &api.Driver{Options: map[string]string{"type": "nfs", "device": ":/x"}}}
		}
		spec.Mounts = append(spec.Mounts, m)
	}
	t.Spec.Runtime = &api.TaskSpec_Container{Container: spec}
	return t
}

func (r placementRow) view(t *testing.T) (v allocView) {
	for id, state := range r.Nodes {
		n := &api.Node{ID: id, Status: api.NodeStatus{State: api.NodeStatus_READY}, Description: &api.NodeDescription{Hostname: id}}
		switch state {
		case "down":
			n.Status.State = api.NodeStatus_DOWN
		case "drained":
			n.Spec.Availability = api.NodeAvailabilityDrain
		case "paused":
			n.Spec.Availability = api.NodeAvailabilityPause
		}
		v.nodes = append(v.nodes, n)
	}
	v.volumes.Locations = map[string][]volumestate.Location{}
	for name, on := range r.Has {
		for id := range strings.FieldsSeq(on) {
			l := volumestate.Location{Volume: name}
			if node, from, moved := strings.Cut(id, "<"); moved {
				l.MovedFrom = []string{from}
				id = node
			}
			if node, slot, used := strings.Cut(id, "!"); used { // slot 0: unknown
				l.UsedBy, id = "shop_db", node
				l.Slot, _ = strconv.ParseUint(slot, 10, 64)
			}
			l.NodeID = id
			v.volumes.Locations[name] = append(v.volumes.Locations[name], l)
		}
	}
	if from, to, moved := strings.Cut(r.Moving, ">"); from != "" {
		h := volumestate.StoredHold{Hold: volumestate.Hold{ID: "m", Volume: "data", NodeID: from, Reason: "data moves"}}
		if moved {
			h.MovedTo, h.MovedFrom, h.Unfinished = to, []string{from}, []string{from, to}
		}
		v.volumes.Add(h)
	}
	for i, text := range r.Tasks {
		var slot uint64
		var node, state string
		if _, err := fmt.Sscan(text, &slot, &node, &state); err != nil {
			t.Fatal(err)
		}
		o := r.task(fmt.Sprint("t", i), slot, int64(i+1))
		o.NodeID, o.Status.State = node, api.TaskState(api.TaskState_value[strings.ToUpper(state)])
		if slot == max(r.Slot, 1) {
			o.DesiredState = api.TaskStateShutdown
		}
		v.tasks = append(v.tasks, o)
	}
	return v
}

// TestVolumePlacement covers the cases volume-1 to volume-7.
func TestVolumePlacement(t *testing.T) {
	fieldcase.Run(t, "placement", func(t *testing.T, row placementRow) {
		x, v := row.task("new", max(row.Slot, 1), 100), row.view(t)
		x.NodeID = row.Global
		v.tasks = append(v.tasks, x)
		p := newVolumePlacer(v)
		at := p.place(x)
		if at.wait == "" {
			at.wait = p.stopping(x, at)
		}
		if at.nodeID != row.Node || (at.wait == "") != (row.Wait == "") || !strings.Contains(at.wait, row.Wait) {
			t.Errorf("placed on %q, wait %q", at.nodeID, at.wait)
		}
	})
}

func TestAdviceForLostVolume(t *testing.T) {
	for name, c := range map[string]struct {
		source   string
		replicas uint64
		member   bool
	}{
		"members":                  {"data{{.Task.Slot}}", 3, true},
		"a single replica":         {"data{{.Task.Slot}}", 1, false},
		"replicas with one volume": {"data1", 3, false},
	} {
		row := placementRow{Nodes: map[string]string{"n1": "down", "n2": "up"}, Has: map[string]string{"data1": "n1"}, Mounts: []string{c.source}}
		x, v := row.task("new", 1, 100), row.view(t)
		mode := &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: c.replicas}}
		v.services = []*api.Service{{ID: x.ServiceID, Spec: api.ServiceSpec{Task: x.Spec, Mode: mode}}}
		wait := newVolumePlacer(v).place(x).wait
		citesGuide, advisesImport := strings.Contains(wait, "replicated-database.md"), strings.Contains(wait, "volume import")
		if citesGuide != c.member || advisesImport == c.member {
			t.Errorf("%s: %s", name, wait)
		}
	}
}

// Between two tasks of a slot no container has the volume, but it must not be removed.
func TestNeededVolumes(t *testing.T) {
	row := placementRow{Nodes: map[string]string{"n1": "", "n2": ""}, Has: map[string]string{"data": "n1", "logs": "n2"}}
	for name, c := range map[string]struct {
		change func(*api.Task)
		n1, n2 map[string]string
	}{
		"waits for a node":  {func(*api.Task) {}, map[string]string{"data": "shop_db.1"}, nil},
		"runs":              {func(x *api.Task) { x.NodeID, x.Status.State = "n1", api.TaskStateRunning }, map[string]string{"data": "shop_db.1"}, nil},
		"is to start later": {func(x *api.Task) { x.NodeID, x.DesiredState = "n1", api.TaskStateReady }, map[string]string{"data": "shop_db.1"}, nil},
		"runs elsewhere":    {func(x *api.Task) { x.NodeID, x.Status.State = "n2", api.TaskStateRunning }, nil, map[string]string{"data": "shop_db.1"}},
		"has ended":         {func(x *api.Task) { x.NodeID, x.Status.State = "n1", api.TaskStateFailed }, nil, nil},
		"is being removed":  {func(x *api.Task) { x.DesiredState = api.TaskStateRemove }, nil, nil},
		"needs volumes of two nodes": {func(x *api.Task) {
			x.Spec.GetContainer().Mounts = append(x.Spec.GetContainer().Mounts, api.Mount{Type: api.MountTypeVolume, Source: "logs", Target: "/logs"})
		}, map[string]string{"data": "shop_db.1", "logs": "shop_db.1"}, map[string]string{"data": "shop_db.1", "logs": "shop_db.1"}},
	} {
		x, v := row.task("t", 1, 1), row.view(t)
		c.change(x)
		v.tasks = append(v.tasks, x)
		if n1, n2 := needs(v, "n1"), needs(v, "n2"); !maps.Equal(n1, c.n1) || !maps.Equal(n2, c.n2) {
			t.Errorf("%s: n1 needs %v, n2 needs %v", name, n1, n2)
		}
	}
}

// Several tasks of a service that start at once get the nodes that have their volumes: SwarmKit's scheduler
// places tasks of one version of a spec together.
func TestReplicasReturnToVolumes(t *testing.T) {
	const replicas = 9
	s := store.NewMemoryStore(nil)
	defer s.Close()
	volumes := make(map[string][]volumestate.Reported)
	for slot := range replicas {
		id := fmt.Sprint("n", slot%3)
		volumes[id] = append(volumes[id], volumestate.Reported{Name: fmt.Sprint("data-", slot+1)})
	}
	err := s.Update(func(tx store.Tx) error {
		var err error
		for id := range volumes {
			err = errors.Join(err, store.CreateNode(tx, &api.Node{
				ID: id, Status: api.NodeStatus{State: api.NodeStatus_READY}, Description: &api.NodeDescription{Hostname: id},
			}))
		}
		svc := &api.Service{ID: "db", Spec: api.ServiceSpec{Annotations: api.Annotations{Name: "shop_db"}}, SpecVersion: &api.Version{Index: 5}}
		err = errors.Join(err, store.CreateService(tx, svc))
		for slot := range uint64(replicas) {
			x := placementRow{Mounts: []string{"data-{{.Task.Slot}}"}}.task(fmt.Sprint("t", slot), slot+1, 1)
			x.SpecVersion = svc.SpecVersion.Copy()
			err = errors.Join(err, store.CreateTask(tx, x))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for id, list := range volumes {
		if _, err := (&volumestate.Leader{Store: s}).Receive(t.Context(), id, volumestate.Report{Volumes: list}); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(New(s, defaultPool, slog.New(slog.DiscardHandler)).pass(scope{full: true}, time.Now())); err != nil {
		t.Fatal(err)
	}
	sched := scheduler.New(s)
	go sched.Run(t.Context())
	defer sched.Stop()
	misplaced := func() (wrong string) {
		s.View(func(tx store.ReadTx) {
			tasks, err := store.FindTasks(tx, store.All)
			if err != nil || len(tasks) != replicas {
				wrong = fmt.Sprint(len(tasks), " tasks, ", err)
			}
			for _, x := range tasks {
				if want := fmt.Sprint("n", (x.Slot-1)%3); x.NodeID != want {
					wrong = fmt.Sprintf("slot %d is on %q, its volume on %s", x.Slot, x.NodeID, want)
				}
			}
		})
		return wrong
	}
	for begun := time.Now(); misplaced() != ""; time.Sleep(2 * time.Millisecond) {
		if testutil.Expired(begun, 30*time.Second) {
			t.Fatal(misplaced())
		}
	}
}

func TestSuccessorWaitsForAbsentTask(t *testing.T) {
	spec := api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{Mounts: []api.Mount{{Type: api.MountTypeVolume, Source: "data"}}}}}
	next := &api.Task{ID: "next", Spec: spec, DesiredState: api.TaskStateRunning}
	old := withLabel(next, liveness.LabelAbsent, "true")
	old.ID, old.NodeID, old.Status.State = "old", "n1", api.TaskStateRunning
	if newVolumePlacer(allocView{tasks: []*api.Task{old, next}}).stopping(next, placement{volume: "data", nodeID: "n1"}) == "" {
		t.Error("the volume gets a second writer")
	}
}
