// SPDX-License-Identifier: BSD-2-Clause

package volumestate

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/internal/rpc"
	"satld/internal/model/volumeapi"
	"satld/volume"
)

// listed has volumes that can only be listed.
type listed struct {
	Volumes
	volumes []volume.Volume
}

func (l *listed) List() []volume.Volume { return slices.Clone(l.volumes) }

// newLeader returns a leader whose store has nodes with these IDs.
func newLeader(t *testing.T, nodes ...string) *Leader {
	t.Helper()
	s := store.NewMemoryStore(nil)
	t.Cleanup(func() { s.Close() })
	for _, id := range nodes {
		if err := s.Update(func(tx store.Tx) error { return store.CreateNode(tx, &api.Node{ID: id}) }); err != nil {
			t.Fatal(err)
		}
	}
	return &Leader{Store: s, Nudge: func(string) {}}
}

func allLocations(t *testing.T, s *store.MemoryStore) (all []Location) {
	t.Helper()
	s.View(func(tx store.ReadTx) {
		state, err := Read(tx)
		if err != nil {
			t.Error(err)
		}
		all = slices.Concat(slices.Collect(maps.Values(state.Locations))...)
	})
	return all
}

// TestReportedVolumes checks which volumes a node reports, and that the managers accept the report of a
// worker with very many.
func TestReportedVolumes(t *testing.T) {
	f := new(listed)
	f.volumes = []volume.Volume{
		{Name: "anonymous", Labels: map[string]string{volume.AnonymousLabel: ""}},
		{Name: "cache", Labels: map[string]string{volumeapi.PlacementLabel: volumeapi.PlaceAnywhere}},
		{Name: "data"},
		{Name: "export", Options: map[string]string{"type": "nfs", "device": ":/export", "o": "addr=10.0.0.1"}},
	}
	r := NewReporter(f, nil, nil, "run", slog.New(slog.DiscardHandler))
	if got := r.list(); !slices.EqualFunc(got, []Reported{{Name: "cache", Anywhere: true}, {Name: "data"}}, Reported.equal) {
		t.Errorf("reported %+v", got)
	}
	for _, length := range []int{10, 255} {
		f.volumes = nil
		for i := range 50000 {
			f.volumes = append(f.volumes, volume.Volume{Name: fmt.Sprintf("%0*d", length, i), Labels: map[string]string{volumeapi.PlacementLabel: volumeapi.PlaceAnywhere}})
		}
		body, err := json.Marshal(Report{Volumes: r.list()})
		if err != nil || len(body) > rpc.WorkerMessage*3/4 || len(r.list()) < 1000 {
			t.Errorf("names with %d bytes: %d volumes in %d bytes, %v", length, len(r.list()), len(body), err)
		}
		f.volumes[len(f.volumes)-1].Users = []string{"container"}
		if last := f.volumes[len(f.volumes)-1].Name; r.list()[0].Name != last {
			t.Errorf("a volume in use is left out")
		}
	}
}

// TestReceiveVolumes checks what the leader makes of late and wrong reports, and that it forgets the
// volumes of a removed node.
func TestReceiveVolumes(t *testing.T) {
	h := newLeader(t, "self", "other")
	s := h.Store
	report := func(number uint64, names ...string) error {
		in := Report{Run: "run", Number: number}
		for _, name := range names {
			in.Volumes = append(in.Volumes, Reported{Name: name})
		}
		_, err := h.Receive(t.Context(), "other", in)
		return err
	}
	locations := func() string {
		var names []string
		for _, l := range allLocations(t, s) {
			names = append(names, l.Volume+"@"+l.NodeID)
		}
		slices.Sort(names)
		return strings.Join(names, " ")
	}
	for _, c := range []struct {
		number uint64
		names  []string
		want   string
	}{
		{1, []string{"data"}, "data@other"},
		{3, []string{"data", "logs"}, "data@other logs@other"},
		{2, nil, "data@other logs@other"}, // was delayed
	} {
		if err := report(c.number, c.names...); err != nil || locations() != c.want {
			t.Errorf("after report %d: %q, %v", c.number, locations(), err)
		}
	}
	if err := report(4, "../x"); !errdefs.IsInvalidArgument(err) {
		t.Errorf("an invalid name: %v", err)
	}
	if err := h.Hold(Hold{ID: "m", Volume: "data", NodeID: "other", Reason: "moves"}); err != nil {
		t.Fatal(err)
	}
	if err := h.Release("self", "m"); err != nil {
		t.Fatal(err)
	}
	if want := "data@self logs@other"; locations() != want {
		t.Errorf("after the decision to move: %s, want %s", locations(), want)
	}
	if err := s.Update(func(tx store.Tx) error { return store.DeleteNode(tx, "other") }); err != nil {
		t.Fatal(err)
	}
	if err := ForgetNodes(s); err != nil {
		t.Fatal(err)
	}
	s.View(func(tx store.ReadTx) {
		holds, err := readHolds(tx)
		if store.GetResource(tx, "other") != nil || err != nil || len(holds) != 1 || !slices.Equal(holds[0].Unfinished, []string{"self"}) {
			t.Errorf("left of a removed node: %+v, %v", holds, err)
		}
	})
	if err := report(5, "data"); !strings.Contains(fmt.Sprint(err), "not in the cluster") {
		t.Errorf("a report of a removed node: %v", err)
	}
}

// TestVolumeUsers checks that the store remembers which service used a volume, when its tasks are gone.
func TestVolumeUsers(t *testing.T) {
	s := store.NewMemoryStore(nil)
	task := &api.Task{ID: "t", NodeID: "n1", Slot: 1, ServiceAnnotations: api.Annotations{Name: "shop_db"}}
	task.Spec.Runtime = &api.TaskSpec_Container{Container: &api.ContainerSpec{Mounts: []api.Mount{{Type: api.MountTypeVolume, Source: "data"}}}}
	number := uint64(0)
	usedBy := func(change func(tx store.Tx) error) (name string) {
		t.Helper()
		number++
		err := s.Update(func(tx store.Tx) error {
			return errors.Join(change(tx), storeReport(tx, "n1", Report{Run: "run", Number: number, Volumes: []Reported{{Name: "data"}}}, nil))
		})
		if err != nil {
			t.Fatal(err)
		}
		s.View(func(tx store.ReadTx) {
			state, err := Read(tx)
			if err != nil || len(state.Locations["data"]) != 1 {
				t.Fatalf("%+v, %v", state, err)
			}
			name = state.Locations["data"][0].UsedBy
		})
		return name
	}
	if got := usedBy(func(tx store.Tx) error { return store.CreateNode(tx, &api.Node{ID: "n1"}) }); got != "" {
		t.Errorf("before the first task: %q", got)
	}
	if got := usedBy(func(tx store.Tx) error { return store.CreateTask(tx, task) }); got != "shop_db" {
		t.Errorf("with a task: %q", got)
	}
	if got := usedBy(func(tx store.Tx) error { return store.DeleteTask(tx, "t") }); got != "shop_db" {
		t.Errorf("without tasks: %q", got)
	}
}

// TestOldNodeKeepsData decides two moves. The old node deletes its data only when the new one has the
// volume, and keeps it if the new one is removed before that.
func TestOldNodeKeepsData(t *testing.T) {
	mover := newLeader(t, "old", "lost", "new")
	s, nudged := mover.Store, make(chan string, 1)
	h := &Leader{Store: s, Nudge: func(nodeID string) { nudged <- nodeID }}
	report := func(nodeID string, finished ...string) Answer {
		t.Helper()
		in := Report{Run: "run", Finished: finished}
		if nodeID == "old" || len(finished) > 0 {
			in.Volumes = []Reported{{Name: "data"}}
		}
		out, err := h.Receive(t.Context(), nodeID, in)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	for _, to := range []string{"lost", "new"} {
		move := "to-" + to
		if err := h.Hold(Hold{ID: move, Volume: "data", NodeID: "old", Reason: "moves"}); err != nil {
			t.Fatal(err)
		}
		if err := mover.Release(to, move); err != nil {
			t.Fatal(err)
		}
		if got := report("old"); len(got.Moved)+len(got.NotMoved) > 0 {
			t.Errorf("the old node must finish %+v before the new one", got)
		}
		if got := report(to); !slices.Equal(got.Moved, []string{move}) {
			t.Errorf("the new node must finish %+v", got)
		}
		if to == "lost" {
			if err := s.Update(func(tx store.Tx) error { return store.DeleteNode(tx, to) }); err != nil {
				t.Fatal(err)
			}
			if got, at := report("old"), allLocations(t, s); !slices.Equal(got.NotMoved, []string{move}) || len(at) != 1 || at[0].NodeID != "old" {
				t.Errorf("without the new node, the old one must finish %+v, and the volume is on %+v", got, at)
			}
			report("old", move)
			continue
		}
		report(to, move)
		if id := <-nudged; id != "old" {
			t.Errorf("node %s learns about the end of the move", id)
		}
		if got := report("old"); !slices.Equal(got.Moved, []string{move}) {
			t.Errorf("when the new node has the volume, the old one must finish %+v", got)
		}
	}
}
