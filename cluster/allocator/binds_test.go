// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"

	"satld/cluster/internal/volumestate"
	"satld/internal/host/hostdir"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/swarmspec"
)

const dataDir = "/srv/shop/data"

// bindSite is a store with the nodes n1 to n3, and the service db, which has dataDir created and writes to it.
type bindSite struct {
	allocView
	db    *api.Service
	clock int64
	now   time.Time
}

func newBindSite() *bindSite {
	s := &bindSite{now: time.Now()}
	s.volumes.Directories = map[string]volumestate.Directories{}
	for _, id := range []string{"n1", "n2", "n3"} {
		s.nodes = append(s.nodes, &api.Node{ID: id, Status: api.NodeStatus{State: api.NodeStatus_READY}, Description: &api.NodeDescription{Hostname: id}})
		s.volumes.Directories[id] = volumestate.Directories{NodeID: id, Boot: id, Paths: map[string]hostdir.Info{}}
	}
	s.db = s.service("db")
	return s
}

func (s *bindSite) service(name string) *api.Service {
	service := &api.Service{ID: name}
	service.Spec.Annotations = api.Annotations{Name: name, Labels: map[string]string{dockerlabel.Stack: "shop"}}
	service.Spec.Task.Placement = &api.Placement{}
	service.Spec.Task.Runtime = &api.TaskSpec_Container{Container: &api.ContainerSpec{
		Mounts: []api.Mount{{Type: api.MountTypeBind, Source: dataDir, BindOptions: &api.Mount_BindOptions{CreateMountpoint: true}}},
	}}
	s.services = append(s.services, service)
	return service
}

func mountOf(s *api.Service) *api.Mount { return &s.Spec.Task.GetContainer().Mounts[0] }

// task adds a new task.
func (s *bindSite) task(service *api.Service, slot uint64) *api.Task {
	s.clock++
	t := &api.Task{
		ID: fmt.Sprint("t", s.clock), ServiceID: service.ID, Slot: slot, Spec: service.Spec.Task, ServiceAnnotations: service.Spec.Annotations,
		DesiredState: api.TaskStateRunning, Meta: api.Meta{CreatedAt: &gogotypes.Timestamp{Seconds: s.clock}},
	}
	if service.JobStatus != nil {
		t.JobIteration = new(api.Version)
	}
	s.tasks = append(s.tasks, t)
	return t
}

// running adds a task that runs in slot 1.
func (s *bindSite) running(service *api.Service, node string) *api.Task {
	t := s.task(service, 1)
	t.NodeID, t.Status.State = node, api.TaskStateRunning
	return t
}

// found sets what dataDir is on each node.
func (s *bindSite) found(kinds ...hostdir.Kind) {
	for i, kind := range kinds {
		s.volumes.Directories[s.nodes[i].ID].Paths[dataDir] = hostdir.Info{Kind: kind, Inode: "1:2"}
	}
}

// wrote records the use of a task in slot 1 that is no longer in the store.
func (s *bindSite) wrote(service *api.Service, node string) {
	u := volumestate.UseOf(service, s.task(service, 1), *mountOf(service), &api.Node{ID: node})
	s.tasks = s.tasks[:len(s.tasks)-1]
	d := s.volumes.Directories[node]
	u.At, u.Remote = s.clock, d.Paths[dataDir].Kind == hostdir.Remote
	d.Uses = append(d.Uses, u)
	s.volumes.Directories[node] = d
}

// after returns a task as a pass leaves it.
func (s *bindSite) after(t *api.Task) *api.Task {
	for _, changed := range planAllocation(s.allocView, s.now).tasks {
		if changed.ID == t.ID {
			return changed
		}
	}
	return t
}

// expect checks what a pass makes of a new task. Of a reason to wait, want is the beginning.
func (s *bindSite) expect(t *testing.T, task *api.Task, want string) {
	t.Helper()
	task = s.after(task)
	got := "anywhere"
	switch {
	case task.Status.Err != "":
		got = task.Status.Err
	case task.Status.State == api.TaskStateNew:
		got = "later"
	case traits.OfTask(task).Pinned() && volumeNode(task) != "":
		got = "stays on " + volumeNode(task)
	case volumeNode(task) != "":
		got = "runs on " + volumeNode(task)
	}
	if !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

const missing, empty, filled, remote, file = hostdir.Missing, hostdir.Empty, hostdir.Filled, hostdir.Remote, hostdir.File

func TestReplicaReturnsToItsDirectory(t *testing.T) {
	const onN2 = "directory /srv/shop/data is on node n2, which "
	for name, c := range map[string]struct {
		change func(*bindSite)
		want   string
	}{
		"no task is left":          {func(*bindSite) {}, "stays on n2"},
		"created again":            {func(s *bindSite) { s.db.ID = "new" }, "stays on n2"},
		"others have copies":       {func(s *bindSite) { mountOf(s.db).BindOptions = nil; s.found(empty, filled, filled) }, "stays on n2"},
		"has moved since":          {func(s *bindSite) { s.found(missing, filled, filled); s.wrote(s.db, "n3") }, "stays on n3"},
		"node is down":             {func(s *bindSite) { s.nodes[1].Status.State = api.NodeStatus_DOWN }, onN2 + "is down"},
		"node is drained":          {func(s *bindSite) { s.nodes[1].Spec.Availability = api.NodeAvailabilityDrain }, onN2 + "is drained"},
		"node is excluded":         {func(s *bindSite) { s.db.Spec.Task.Placement.Constraints = []string{"node.id==n1"} }, onN2 + "the service's"},
		"vanished":                 {func(s *bindSite) { s.found(filled, missing) }, "directory /srv/shop/data with the data of service db is missing on node n2"},
		"deleted with its service": {func(s *bindSite) { s.found(missing, missing); s.db.ID = "new" }, "stays on n2"},
		"label":                    {func(s *bindSite) { s.db.Spec.Annotations.Labels[traits.LabelBindPlacement] = "any" }, "anywhere"},
		"another path":             {func(s *bindSite) { mountOf(s.db).Source += "2" }, "anywhere"},
		"predecessor stops":        {func(s *bindSite) { s.running(s.db, "n2").DesiredState = api.TaskStateShutdown }, "directory /srv/shop/data is still used"},
		"volume elsewhere": {func(s *bindSite) {
			c := s.db.Spec.Task.GetContainer()
			c.Mounts = append(c.Mounts, api.Mount{Type: api.MountTypeVolume, Source: "wal"})
			s.volumes.Locations = map[string][]volumestate.Location{"wal": {{Volume: "wal", NodeID: "n1"}}}
		}, "volume wal is on node n1, but directory /srv/shop/data is on node n2"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newBindSite()
			s.found(missing, filled, missing)
			s.wrote(s.db, "n2")
			c.change(s)
			s.expect(t, s.task(s.db, 1), c.want)
		})
	}
}

// On a busy machine, a node can report a directory between the allocation of a task and its scheduling.
func TestLateReportCostsNoTask(t *testing.T) {
	for name, c := range map[string]struct {
		state    api.NodeStatus_State
		replaced bool
	}{"ready": {api.NodeStatus_READY, false}, "down": {api.NodeStatus_DOWN, true}} {
		s := newBindSite()
		s.found(missing, filled, missing)
		s.wrote(s.db, "n2")
		s.nodes[1].Status.State = c.state
		task := s.task(s.db, 1)
		task.Status.State = api.TaskStatePending
		volume := taskstate.Of(s.after(task)).Volume
		if volume.Lost() != c.replaced || !c.replaced && volume.NodeID != "n2" {
			t.Errorf("the node is %s: %+v", name, volume)
		}
	}
}

func TestOthersFollowADirectory(t *testing.T) {
	apart := []string{"node.id==n1"}
	for name, c := range map[string]struct {
		source                                                string
		readOnly, provided, job, ranOnN1, otherStack, replica bool
		constraints                                           []string
		want                                                  string
	}{
		"writer":                 {want: "stays on n2"},
		"reader":                 {readOnly: true, want: "stays on n2"},
		"parent":                 {source: "/srv/shop/", want: "stays on n2"},
		"child":                  {source: dataDir + "/dumps", want: "stays on n2"},
		"other stack":            {otherStack: true, want: "stays on n2"},
		"monitor":                {source: "/srv", otherStack: true, want: "anywhere"},
		"job that ran elsewhere": {job: true, ranOnN1: true, want: "stays on n2"},
		"service with own data":  {ranOnN1: true, want: "stays on n1"},
		"standby":                {constraints: apart, want: "anywhere"},
		"excluded reader":        {readOnly: true, constraints: apart, want: "directory /srv/shop/data is on node n2"},
		"reader of copies":       {readOnly: true, provided: true, want: "anywhere"},
		"backup despite copies":  {readOnly: true, provided: true, job: true, want: "stays on n2"},
		"replica":                {replica: true, want: "stays on n2"},
		"replica with its own":   {replica: true, provided: true, want: "anywhere"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newBindSite()
			s.found(filled, filled, missing)
			s.wrote(s.db, "n2")
			other, slot := s.service("other"), uint64(1)
			if c.replica {
				other, slot = s.db, 2
			}
			m := mountOf(other)
			m.Source, m.ReadOnly, m.BindOptions.CreateMountpoint = cmp.Or(c.source, dataDir), c.readOnly, !c.provided
			other.Spec.Task.Placement.Constraints = c.constraints
			if c.job {
				other.JobStatus = new(api.JobStatus)
			}
			if c.otherStack {
				other.Spec.Annotations.Labels = nil
			}
			if c.ranOnN1 {
				s.wrote(other, "n1")
			}
			s.expect(t, s.task(other, slot), c.want)
		})
	}
}

func TestDirectoryOnFileServer(t *testing.T) {
	for want, kinds := range map[string][]hostdir.Kind{
		"anywhere":   {remote, remote, remote},
		"runs on n3": {remote, empty, remote},
		"directory /srv/shop/data is on a file server": {empty, missing, missing},
	} {
		s := newBindSite()
		s.found(remote)
		s.wrote(s.db, "n1")
		s.found(kinds...)
		s.nodes[0].Status.State = api.NodeStatus_DOWN
		s.expect(t, s.task(s.db, 1), want)
	}
}

func TestSourceWithoutWriter(t *testing.T) {
	for want, kinds := range map[string][]hostdir.Kind{
		"anywhere":    {file, file, file},
		"runs on n2":  {missing, file, missing},
		"stays on n3": {missing, empty, filled}, // a restored backup
	} {
		s := newBindSite()
		s.found(kinds...)
		s.running(s.db, "n2")
		s.expect(t, s.task(s.db, 1), want)
	}
}

func TestFirstDeployFindsExistingData(t *testing.T) {
	s := newBindSite()
	s.db.Meta.UpdatedAt = gogotypes.TimestampNow()
	task := s.task(s.db, 1)
	s.now = swarmspec.Time(s.db.Meta.UpdatedAt)
	s.found(missing)
	s.expect(t, task, "later")
	s.now = s.now.Add(2 * surveyTime)
	s.expect(t, task, "anywhere") // nodes of earlier releases never answer
	s.found(missing, filled)
	s.nodes[2].Status.State = api.NodeStatus_DOWN
	s.expect(t, task, "stays on n2")
}

// Two services of a first deploy must not each create the directory.
func TestNewDirectoryIsCreatedOnce(t *testing.T) {
	s := newBindSite()
	first, second := s.task(s.db, 1), s.task(s.service("backup"), 1)
	s.expect(t, first, "anywhere")
	s.expect(t, second, "later")
	first.NodeID, first.Status.State = "n3", api.TaskStatePreparing
	s.found(missing, missing, missing)
	s.expect(t, second, "stays on n3")
	s.found(file, file, file)
	s.expect(t, second, "anywhere")
}

// A node of release 0.4.0 reports no directories.
func TestDirectoryOnEarlierRelease(t *testing.T) {
	s := newBindSite()
	old := s.running(s.db, "n2")
	if got := s.after(old); !traits.OfTask(got).Pinned() || got.Spec.String() != old.Spec.String() {
		t.Errorf("the running task becomes %v", got)
	}
	s.expect(t, s.task(s.db, 1), "stays on n2")
	mountOf(s.db).Source = "/var/run/docker.sock"
	s.expect(t, s.task(s.db, 1), "anywhere")
}

func TestNodeIsToldOfDisks(t *testing.T) {
	for _, disk := range []bool{false, true} {
		s := newBindSite()
		s.found(filled)
		s.wrote(s.db, "n1")
		s.volumes.Directories["n1"].Uses[0].Disk = disk
		if got := swarmspec.OnDisk(s.after(s.task(s.db, 1)), dataDir); got != disk {
			t.Errorf("the task's source is on a disk: %t, want %t", got, disk)
		}
	}
}

func TestSourceInUseIsNotCreated(t *testing.T) {
	s := newBindSite()
	s.found(filled)
	s.wrote(s.db, "n1")
	if !swarmspec.InUse(s.after(s.task(s.service("backup"), 1)), dataDir) {
		t.Error("the node may create the directory of db")
	}
	s.db.ID = "new"
	if swarmspec.InUse(s.after(s.task(s.db, 1)), dataDir) {
		t.Error("the node may not create the directory of a removed service")
	}
}
