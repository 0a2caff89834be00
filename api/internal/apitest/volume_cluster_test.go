// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	engine "satld/api"
	"satld/cluster"
	"satld/executor"
	"satld/internal/model/taskstate"
	"satld/internal/model/volumeapi"
	"satld/volume"
)

// addVolume creates a volume with a file that contains text.
func (f *fixture) addVolume(t testing.TB, name, text string) volume.Volume {
	t.Helper()
	v, _, err := f.volumes.Create(t.Context(), volume.Spec{Name: name}, "")
	if err == nil {
		err = os.WriteFile(filepath.Join(v.Path, "file"), []byte(text), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// newVolumeCluster returns a manager with volume one, and a worker with volume two. Both have a volume
// both. A third node, which is down, has volume three.
func newVolumeCluster(t testing.TB) (manager, worker *fixture) {
	t.Helper()
	manager, worker = newFixture(t), newFixture(t)
	worker.cluster.worker = true
	manager.addNode(t, "n2", "worker", api.NodeStatus_READY, worker.server)
	manager.addNode(t, "n3", "lost", api.NodeStatus_DOWN, nil)
	for f, names := range map[*fixture][]string{manager: {"one", "both"}, worker: {"two", "both"}} {
		for _, name := range names {
			f.addVolume(t, name, "text")
		}
	}
	manager.cluster.locations = []cluster.VolumeLocation{
		{Volume: "one", NodeID: fakeNodeID}, {Volume: "both", NodeID: fakeNodeID}, {Volume: "two", NodeID: "n2"}, {Volume: "both", NodeID: "n2"},
		{Volume: "three", NodeID: "n3"},
	}
	return manager, worker
}

func TestVolumesOfCluster(t *testing.T) {
	manager, worker := newVolumeCluster(t)
	manager.addNode(t, "n4", "silent", api.NodeStatus_READY, nil)
	manager.cluster.locations = append(manager.cluster.locations, cluster.VolumeLocation{Volume: "four", NodeID: "n4"})
	manager.cluster.update(t, func(tx store.Tx) error {
		return store.CreateTask(tx, &api.Task{
			ID: "t1", Slot: 1, ServiceAnnotations: api.Annotations{Name: "db"}, Status: api.TaskStatus{State: api.TaskStateNew, Err: "its node is down"},
			Annotations: api.Annotations{Labels: map[string]string{taskstate.LabelVolume: "three", taskstate.LabelVolumeNode: "n3"}},
		})
	})
	list := func(f *fixture) (text string) {
		t.Helper()
		status, _, body := f.do(t, http.MethodGet, "/satl/v1/volumes", "")
		var volumes []volumeapi.Volume
		if err := json.Unmarshal([]byte(body), &volumes); err != nil || status != http.StatusOK {
			t.Fatalf("status %d, %v: %s", status, err, body)
		}
		for _, v := range volumes {
			text += v.Name + "@" + v.Node
			if v.Problem != "" {
				text += " (" + v.Problem + ")"
			}
			for _, w := range v.Warnings {
				text += " [" + w + "]"
			}
			for _, w := range v.Waiting {
				text += " " + w.Name + " waits: " + w.Reason
			}
			text += "\n"
		}
		return text
	}
	want := "both@vm [node worker has another volume with this name: run `satl volume rm --node NODE both` for the node whose data you do not need]\n" +
		"both@worker [node vm has another volume with this name: run `satl volume rm --node NODE both` for the node whose data you do not need]\n" + `four@silent (node silent did not answer: connection refused)
one@vm
three@lost (node lost is down: start it, or remove it with ` + "`docker node rm --force lost`" + ` if its data is lost) db.1 waits: its node is down
two@worker
`
	if got := list(manager); got != want {
		t.Errorf("a manager lists\n%s\ninstead of\n%s", got, want)
	}
	if got := list(worker); got != "both@vm\ntwo@vm\n" { // all fixtures have the hostname vm
		t.Errorf("a worker lists\n%s", got)
	}
}

// unmounted is a node without the file system that has its volumes.
type unmounted struct{ *volume.Store }

func (unmounted) Missing() error {
	return errdefs.ErrFailedPrecondition.WithMessage("the volumes are not mounted")
}

// A node whose volumes are not mounted says so, instead of listing none.
func TestUnmountedVolumes(t *testing.T) {
	manager, worker := newFixture(t), newFixture(t, func(cfg *engine.Config) { cfg.Volumes = unmounted{cfg.Volumes.(*volume.Store)} })
	worker.cluster.worker = true
	manager.addNode(t, "n2", "worker", api.NodeStatus_READY, worker.server)
	manager.cluster.locations = []cluster.VolumeLocation{{Volume: "two", NodeID: "n2"}}
	if body := manager.must(t, 200, "GET", "/satl/v1/volumes", ""); !strings.Contains(body, `"Name":"two"`) || !strings.Contains(body, `"Problem":"the volumes are not mounted"`) {
		t.Errorf("a manager lists %s", body)
	}
	for _, path := range []string{"/satl/v1/volumes", "/volumes"} {
		worker.refused(t, 409, "the volumes are not mounted", "GET", path, "")
	}
}

// TestListAfterMove lists a volume that has moved while its old node is still removing it.
func TestListAfterMove(t *testing.T) {
	manager, worker := newVolumeCluster(t)
	manager.addVolume(t, "moved", "text")
	if err := manager.volumes.Depart(t.Context(), "moved", "move1"); err != nil {
		t.Fatal(err)
	}
	list := func() (nodes []string) {
		for _, v := range getJSON[[]volumeapi.Volume](t, manager, http.StatusOK, http.MethodGet, "/satl/v1/volumes", "") {
			if v.Name == "moved" {
				nodes = append(nodes, v.Node)
			}
		}
		return nodes
	}
	manager.cluster.locations = append(manager.cluster.locations, cluster.VolumeLocation{Volume: "moved", NodeID: "n2", MovedFrom: []string{fakeNodeID}})
	if got := list(); !slices.Equal(got, []string{"vm"}) {
		t.Errorf("before the new node has the volume, it is on %q", got)
	}
	worker.addVolume(t, "moved", "text")
	if got := list(); !slices.Equal(got, []string{"worker"}) {
		t.Errorf("after the move, the volume is on %q", got)
	}
}

// TestLostLeader loses the leader while it moves a volume for another manager.
func TestLostLeader(t *testing.T) {
	manager, _ := newVolumeCluster(t)
	leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, `{"Status":"copying"}`)
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	}))
	defer leader.Close()
	manager.addNode(t, "n4", "leader", api.NodeStatus_READY, nil)
	manager.cluster.nodes["n4"] = leader.Listener.Addr()
	manager.cluster.follows = "n4"
	status, _, body := manager.do(t, http.MethodPost, "/satl/v1/volumes/one/move", `{"Node": "worker"}`)
	want := `{"Status":"copying"}` + "\n" + `{"Error":"node leader, which led the operation, stopped answering: ` + "`satl volume ls`" + ` shows where the volume is"}`
	if status != http.StatusOK || body != want {
		t.Errorf("status %d, %s", status, body)
	}
}

// TestVolumeRouting checks which node answers a request about a volume.
func TestVolumeRouting(t *testing.T) {
	manager, worker := newVolumeCluster(t)
	for _, name := range []string{"two", "both"} {
		if _, err := worker.volumes.Snapshot(t.Context(), name, volume.Snapshot{Name: "on-worker"}, nil); err != nil {
			t.Fatal(err)
		}
	}
	manager.addVolume(t, "moved", "text") // the old node has not deleted its data yet
	if err := manager.volumes.Depart(t.Context(), "moved", "move1"); err != nil {
		t.Fatal(err)
	}
	worker.addVolume(t, "moved", "text")
	manager.cluster.locations = append(manager.cluster.locations, cluster.VolumeLocation{Volume: "moved", NodeID: "n2"})
	for _, c := range []struct {
		at     *fixture
		path   string
		status int
		want   string
	}{
		{manager, "two/snapshots", http.StatusOK, "on-worker"},
		{manager, "one/snapshots", http.StatusOK, "[]"},
		{manager, "moved/snapshots", http.StatusOK, "[]"},
		{manager, "none/snapshots", http.StatusNotFound, "no such volume"},
		{manager, "both/snapshots", http.StatusConflict, "nodes vm, worker each have a volume both: choose one with --node"},
		{manager, "both/snapshots?node=worker", http.StatusOK, "on-worker"},
		{manager, "both/snapshots?node=vm", http.StatusOK, "[]"},
		{manager, "both/snapshots?node=unknown", http.StatusNotFound, "unknown"},
		{manager, "three/snapshots", http.StatusServiceUnavailable, "node lost cannot be reached: connection refused"},
		{worker, "both/snapshots", http.StatusOK, "on-worker"},
		{worker, "one/snapshots", http.StatusNotFound, "no such volume"},
		{worker, "one/snapshots?node=other", http.StatusServiceUnavailable, "run this command on a manager"},
	} {
		status, header, body := c.at.do(t, http.MethodGet, "/satl/v1/volumes/"+c.path, "")
		if status != c.status || !strings.Contains(body, c.want) || len(header["Api-Version"]) != 1 {
			t.Errorf("%s: status %d, %s, %v", c.path, status, body, header)
		}
	}
}

// TestVolumeElsewhere checks that Docker's commands and an import name the node that has a volume.
func TestVolumeElsewhere(t *testing.T) {
	manager, worker := newVolumeCluster(t)
	const want = "get two: no such volume on this node, but on node worker: run the command there, or satl with --node"
	manager.refused(t, 404, want, "GET", "/volumes/two", "")
	manager.refused(t, 404, want, "DELETE", "/volumes/two", "")
	for _, c := range []struct {
		at   *fixture
		name string
	}{{manager, "none"}, {worker, "one"}} {
		if body := c.at.must(t, 404, "GET", "/volumes/"+c.name, ""); !strings.Contains(body, `"get `+c.name+`: no such volume"`) {
			t.Errorf("an unknown volume: %s", body)
		}
	}
	manager.refused(t, 409, "node vm: create two: there is a volume with that name", "POST", "/satl/v1/volumes/two/import", "") // all fixtures have the hostname vm
}

// TestVolumeOfNode inspects and removes volumes of another node. It keeps what a task needs there.
func TestVolumeOfNode(t *testing.T) {
	manager, worker := newVolumeCluster(t)
	const two, both = "/satl/v1/volumes/two", "/satl/v1/volumes/both"
	v, err := worker.volumes.Get("two")
	if err != nil {
		t.Fatal(err)
	}
	if body := manager.must(t, 200, "GET", two, ""); !strings.Contains(body, `"Mountpoint":"`+v.Path+`"`) {
		t.Errorf("volume of the worker: %s", body)
	}
	manager.refused(t, 404, "no such volume on this node, but on node worker", "GET", two+"?node=vm", "")
	manager.refused(t, 409, "choose one with --node", "DELETE", both, "")
	worker.cluster.needed = map[string]string{"two": "db.1"}
	manager.refused(t, 409, "volume is needed by task db.1", "DELETE", two, "")
	worker.cluster.needed = nil
	for _, path := range []string{two, both + "?node=worker", "/satl/v1/volumes/none?force=1"} {
		manager.must(t, 204, "DELETE", path, "")
	}
	if left := worker.volumes.List(); len(left) > 0 {
		t.Errorf("the worker still has %+v", left)
	}
	manager.must(t, 200, "GET", "/volumes/both", "")
}

// TestForwardedArchive exports a volume of another node, and imports it there. A node that refuses an
// archive need not read it.
func TestForwardedArchive(t *testing.T) {
	manager, worker := newVolumeCluster(t)
	v, err := worker.volumes.Get("two")
	if err == nil {
		err = os.WriteFile(filepath.Join(v.Path, "large"), make([]byte, 20<<20), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	status, _, archive := manager.do(t, http.MethodGet, "/satl/v1/volumes/two/export", "")
	if status != http.StatusOK || len(archive) < 20<<20 {
		t.Fatalf("export: status %d, %d bytes", status, len(archive))
	}
	for name, want := range map[string]int{"copy": http.StatusCreated, "both": http.StatusConflict} {
		resp, err := http.Post(manager.URL+"/satl/v1/volumes/"+name+"/import?node=worker", "application/x-tar", strings.NewReader(archive))
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("import %s: %s", name, resp.Status)
		}
	}
	copied, err := worker.volumes.Get("copy")
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(filepath.Join(copied.Path, "large")); err != nil || info.Size() != 20<<20 {
		t.Errorf("the copy has %v, %v", info, err)
	}
}

// TestVolumeRollback rolls back volumes on a worker, on the leader, and through another manager.
func TestVolumeRollback(t *testing.T) {
	leader, worker := newVolumeCluster(t)
	leader.addSelf(t)
	follower := newFixture(t)
	follower.addNode(t, "leader", "leader", api.NodeStatus_READY, leader.server)
	follower.addNode(t, "n2", "worker", api.NodeStatus_READY, worker.server)
	follower.cluster.follows = "leader"
	follower.cluster.locations = leader.cluster.locations
	for _, c := range []struct {
		at, on *fixture
		name   string
	}{{worker, worker, "two"}, {leader, leader, "one"}, {leader, worker, "two"}, {follower, worker, "two"}} {
		v, err := c.on.volumes.Get(c.name)
		if err != nil {
			t.Fatal(err)
		}
		snap, err := c.on.volumes.Snapshot(t.Context(), c.name, volume.Snapshot{}, nil)
		if err == nil {
			err = os.WriteFile(filepath.Join(v.Path, "file"), []byte("changed"), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		status, _, body := c.at.do(t, http.MethodPost, "/satl/v1/volumes/"+c.name+"/rollback", `{"Snapshot": "`+snap.Name+`"}`)
		if status != http.StatusOK || body != `{"Done":true}`+"\n" {
			t.Errorf("status %d, %s", status, body)
		}
		if b, err := os.ReadFile(filepath.Join(v.Path, "file")); string(b) != "text" {
			t.Errorf("the file has %q, %v", b, err)
		}
		status, _, body = c.at.do(t, http.MethodPost, "/satl/v1/volumes/"+c.name+"/rollback", `{"Snapshot": "none"}`)
		if status != http.StatusNotFound || !strings.Contains(body, "none") {
			t.Errorf("an unknown snapshot: status %d, %s", status, body)
		}
	}
	worker.containers.get = func(id string) (executor.Snapshot, error) {
		return executor.Snapshot{ID: id, Aliases: []string{"db.1"}, TaskID: "t1", State: executor.Running}, nil
	}
	if _, err := worker.volumes.Mount(t.Context(), "two", "c1"); err != nil {
		t.Fatal(err)
	}
	snapshots, err := worker.volumes.Snapshots("two")
	if err != nil {
		t.Fatal(err)
	}
	worker.refused(t, 409, "volume two is in use by task db.1, which only a manager can stop: run this command on a manager",
		"POST", "/satl/v1/volumes/two/rollback", `{"Snapshot": "`+snapshots[0].Name+`"}`)
	status, _, body := worker.do(t, http.MethodPost, "/satl/v1/volumes/two/move", `{"Node": "vm"}`)
	if status != http.StatusServiceUnavailable || !strings.Contains(body, "on a manager") {
		t.Errorf("a move on a worker: status %d, %s", status, body)
	}
	if status, _, body = leader.do(t, http.MethodPost, "/satl/v1/volumes/two/move", `{"Node": "lost"}`); status != http.StatusServiceUnavailable || !strings.Contains(body, "lost is down") {
		t.Errorf("a move to a lost node: status %d, %s", status, body)
	}
}
