// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/internal/volumestate"
	"satld/volume"
)

// fakeVolumes has volumes without data.
type fakeVolumes struct {
	mu       sync.Mutex
	volumes  []volume.Volume
	moves    []volume.Move
	finished []string // "ID moved"
	changed  chan struct{}
}

func newFakeVolumes() *fakeVolumes { return &fakeVolumes{changed: make(chan struct{})} }

func (f *fakeVolumes) List() []volume.Volume {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.volumes)
}

func (f *fakeVolumes) Changed() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.changed
}

func (f *fakeVolumes) Moves() []volume.Move {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.moves)
}

func (f *fakeVolumes) Finish(_ context.Context, id string, moved bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.finished = append(f.finished, fmt.Sprint(id, " ", moved))
	i := slices.IndexFunc(f.moves, func(m volume.Move) bool { return m.ID == id })
	if i < 0 {
		return nil
	}
	m := f.moves[i]
	f.moves = slices.Delete(f.moves, i, i+1)
	if moved && m.In {
		f.add(m.Volume)
	} else if moved {
		f.volumes = slices.DeleteFunc(f.volumes, func(v volume.Volume) bool { return v.Name == m.Volume })
	}
	return nil
}

// add adds a volume unless it exists. The caller holds the lock.
func (f *fakeVolumes) add(name string) {
	if !slices.ContainsFunc(f.volumes, func(v volume.Volume) bool { return v.Name == name }) {
		f.volumes = append(f.volumes, volume.Volume{Name: name})
		close(f.changed)
		f.changed = make(chan struct{})
	}
}

func (f *fakeVolumes) begin(m volume.Move) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.moves = append(f.moves, m)
}

func (f *fakeVolumes) ended() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return strings.Join(f.finished, ", ")
}

// storageNode is a node whose tasks create their volumes.
type storageNode struct {
	*running
	volumes *fakeVolumes
}

func startStorageNode(t *testing.T, name string) *storageNode {
	t.Helper()
	n := &storageNode{volumes: newFakeVolumes()}
	f := newFake()
	f.start = func(ctx context.Context, x *api.Task) error {
		n.volumes.mu.Lock()
		for _, m := range x.Spec.GetContainer().Mounts {
			n.volumes.add(m.Source)
		}
		n.volumes.mu.Unlock()
		return n.ReportVolumes(ctx)
	}
	n.running = startNode(t, stateDir(t), f, func(c *Config) { c.Hostname, c.Volumes = name, n.volumes })
	return n
}

func withVolume(spec *api.ServiceSpec) *api.ServiceSpec {
	spec.Task.GetContainer().Mounts = []api.Mount{{Type: api.MountTypeVolume, Source: "data", Target: "/data"}}
	return spec
}

// awaitWaiting waits until a service's task has no node and says why.
func awaitWaiting(t *testing.T, n *running, service, reason string) {
	t.Helper()
	eventually(t, 20*time.Second, "the task waits: "+reason, func() string {
		why := ""
		for _, x := range tasks(n, service) {
			why += fmt.Sprintf("%s/%s %q; ", x.Status.State, x.DesiredState, x.Status.Err)
			if x.Status.State == api.TaskStateNew && x.NodeID == "" && strings.Contains(x.Status.Err, reason) && len(live(n, service)) == 0 {
				return ""
			}
		}
		return why + "tasks"
	})
}

func setAvailability(t *testing.T, n *running, nodeID string, a api.NodeSpec_Availability) {
	t.Helper()
	err := n.Store().Update(func(tx store.Tx) error {
		node := store.GetNode(tx, nodeID).Copy()
		node.Spec.Availability = a
		return store.UpdateNode(tx, node)
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestTasksFollowVolumes drains the node that has a task's volume, moves the volume, and changes
// the leader's mind about another move. The task always runs where its volume is.
func TestTasksFollowVolumes(t *testing.T) {
	t.Parallel()
	a := startStorageNode(t, "a")
	nodes := map[string]*storageNode{a.NodeID(): a}
	for _, name := range []string{"b", "c"} {
		n := startStorageNode(t, name)
		join(t, n.running, a.running, api.NodeRoleWorker)
		nodes[n.NodeID()] = n
	}
	for _, mode := range []string{"service", "job"} {
		t.Run(mode, func(t *testing.T) { testFollowVolumes(t, a, nodes, mode) })
	}
}

func testFollowVolumes(t *testing.T, a *storageNode, nodes map[string]*storageNode, mode string) {
	spec := withVolume(replicas(mode, 1))
	spec.Task.GetContainer().Mounts[0].Source = "data-" + mode
	spec.Task.Restart.MaxAttempts = 1 // moves cost none
	if mode == "job" {
		spec.Mode = &api.ServiceSpec_ReplicatedJob{ReplicatedJob: &api.ReplicatedJob{MaxConcurrent: 1, TotalCompletions: 1}}
	}
	volumeName := spec.Task.GetContainer().Mounts[0].Source
	s := create(t, a.running, spec)
	runs := func(on string) (x *api.Task) {
		t.Helper()
		eventually(t, 20*time.Second, "the task runs on "+on, func() string {
			why := ""
			for _, o := range tasks(a.running, s.ID) {
				why += fmt.Sprintf("%s %s/%s %q; ", o.NodeID, o.Status.State, o.DesiredState, o.Status.Err)
				if o.Status.State == api.TaskStateRunning && o.DesiredState <= api.TaskStateCompleted && (on == "" || o.NodeID == on) {
					x = o
					return ""
				}
			}
			return why + "tasks"
		})
		return x
	}
	from := runs("").NodeID
	if mode == "service" { // a job may finish on a drained node
		setAvailability(t, a.running, from, api.NodeAvailabilityDrain)
		awaitWaiting(t, a.running, s.ID, "which is drained: activate it, or run `satl volume move "+volumeName+" NODE`")
		setAvailability(t, a.running, from, api.NodeAvailabilityActive)
		runs(from)
	}

	to := ""
	for id := range nodes {
		if id != from {
			to = id
		}
	}
	for _, moved := range []bool{false, true} {
		id := fmt.Sprint("move-", mode, "-", moved)
		end, err := a.BeginMove(id)
		if err != nil {
			t.Fatal(err)
		}
		nodes[from].volumes.begin(volume.Move{ID: id, Volume: volumeName})
		nodes[to].volumes.begin(volume.Move{ID: id, Volume: volumeName, In: true})
		hold := VolumeHold{ID: id, Volume: volumeName, NodeID: from, Reason: "volume is moving"}
		if err := a.HoldVolume(t.Context(), hold); err != nil {
			t.Fatal(err)
		}
		if err := a.HoldVolume(t.Context(), hold); !errdefs.IsConflict(err) {
			t.Errorf("a second hold: %v", err)
		}
		awaitWaiting(t, a.running, s.ID, "volume is moving")
		if got := nodes[from].volumes.ended() + nodes[to].volumes.ended(); strings.Contains(got, id) {
			t.Errorf("a move under way was ended: %s", got)
		}
		target, runsOn := "", from
		if moved {
			target, runsOn = to, to
		}
		if err := a.ReleaseVolume(t.Context(), target, id); err != nil {
			t.Fatal(err)
		}
		end()
		runs(runsOn)
		eventually(t, 20*time.Second, "both nodes finish the move", func() string {
			for _, n := range []string{from, to} {
				if got := nodes[n].volumes.ended(); !strings.Contains(got, fmt.Sprint(id, " ", moved)) || strings.Contains(got, fmt.Sprint(id, " ", !moved)) {
					return n + ": " + got
				}
			}
			return ""
		})
	}
	eventually(t, 20*time.Second, "the leader forgets the move", func() string {
		var state volumestate.State
		var err error
		a.Store().View(func(tx store.ReadTx) { state, err = volumestate.Read(tx) })
		if err != nil || len(state.Holds) > 0 {
			return fmt.Sprint(state.Holds, err)
		}
		return ""
	})
	at := slices.DeleteFunc(a.VolumeLocations(), func(l VolumeLocation) bool { return l.Volume != volumeName })
	if len(at) != 1 || at[0].NodeID != to || !slices.Equal(at[0].MovedFrom, []string{from}) {
		t.Errorf("locations %+v", at)
	}
}

// TestNextLeaderReleasesVolumes restarts the leader while it holds a volume.
func TestNextLeaderReleasesVolumes(t *testing.T) {
	t.Parallel()
	dir, volumes := stateDir(t), newFakeVolumes()
	change := func(c *Config) { c.Volumes = volumes }
	n := startNode(t, dir, newFake(), change)
	volumes.mu.Lock()
	volumes.add("data")
	volumes.mu.Unlock()
	s := create(t, n, withVolume(replicas("db", 1)))
	awaitLive(t, n, s.ID, 1)
	if err := n.HoldVolume(t.Context(), VolumeHold{ID: "m", Volume: "data", NodeID: n.NodeID(), Reason: "rolling back"}); err != nil {
		t.Fatal(err)
	}
	awaitWaiting(t, n, s.ID, "rolling back")
	n.stop()
	n = startNode(t, dir, newFake(), change)
	awaitLive(t, n, s.ID, 1)
	if err := n.ReleaseVolume(t.Context(), n.NodeID(), "m"); err != nil && !errdefs.IsNotFound(err) {
		t.Errorf("deciding a move whose hold has ended: %v", err)
	}
}
