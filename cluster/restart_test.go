// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"bufio"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/test/testutil"
)

// childDir is the environment variable with the directory of TestChild's node.
const childDir = "CLUSTER_TEST_CHILD"

// TestChild runs in a process of its own. It runs a node, creates a service of
// two tasks, prints their IDs once they run, and waits to be killed.
func TestChild(t *testing.T) {
	dir := os.Getenv(childDir)
	if dir == "" {
		t.Skip("only as the child process of TestKillAndRestart")
	}
	n := startNode(t, dir, newFake(), nil)
	s := create(t, n, replicas("web", 2))
	ids := []string{s.ID}
	for _, x := range awaitLive(t, n, s.ID, 2) {
		ids = append(ids, x.ID)
	}
	fmt.Println("child:", strings.Join(ids, " "))
	for range 300 {
		time.Sleep(100 * time.Millisecond)
		now := []string{s.ID}
		for _, x := range tasks(n, s.ID) {
			now = append(now, x.ID)
		}
		fmt.Println("tasks:", strings.Join(now, " "))
	}
}

// startChild runs TestChild in its own process. It returns the IDs that it
// prints, and its further output.
func startChild(t *testing.T, dir string) (cmd *exec.Cmd, ids []string, lines *bufio.Scanner) {
	t.Helper()
	cmd = exec.Command(os.Args[0], "-test.run=^TestChild$", "-test.v")
	cmd.Env = append(os.Environ(), childDir+"="+dir)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
	lines = bufio.NewScanner(out)
	for ids == nil && lines.Scan() {
		if line, ok := strings.CutPrefix(lines.Text(), "child: "); ok {
			ids = strings.Fields(line)
		}
	}
	if len(ids) != 3 {
		t.Fatalf("the child said %q", ids)
	}
	return cmd, ids, lines
}

// TestPause stops the whole process for longer than three heartbeats, like a
// machine that stood still. Its tasks are not replaced, though the node is Down
// for a moment.
func TestPause(t *testing.T) {
	t.Parallel()
	testutil.Slow(t, "stops a process for 5 s")
	// The child has short heartbeats from its start, so that the pause need not be long.
	dir := stateDir(t)
	n := startNode(t, dir, newFake(), nil)
	err := n.Store().Update(func(tx store.Tx) error {
		c := store.GetCluster(tx, n.ClusterID())
		c.Spec.Dispatcher.HeartbeatPeriod = gogotypes.DurationProto(time.Second)
		return store.UpdateCluster(tx, c)
	})
	if err := errors.Join(err, n.stop()); err != nil {
		t.Fatal(err)
	}
	cmd, ids, lines := startChild(t, dir)
	cmd.Process.Signal(syscall.SIGSTOP)
	time.Sleep(5 * time.Second)
	cmd.Process.Signal(syscall.SIGCONT)
	for until := time.Now().Add(2500 * time.Millisecond); time.Now().Before(until) && lines.Scan(); {
		if line, ok := strings.CutPrefix(lines.Text(), "tasks: "); ok && !sameSet(strings.Fields(line), ids) {
			t.Fatalf("service and tasks are %s, were %v", line, ids)
		}
	}
}

func TestKillAndRestart(t *testing.T) {
	dir := stateDir(t)
	cmd, ids, _ := startChild(t, dir)
	cmd.Process.Kill()
	cmd.Wait()

	f := newFake()
	begin := time.Now()
	n := startNode(t, dir, f, nil)
	t.Logf("ready again after %v", time.Since(begin))
	if begun := time.Since(begin); begun > testutil.Scaled(5*time.Second) {
		t.Errorf("a leader after %v", begun)
	}
	eventually(t, 5*time.Second, "node is ready", func() string { return nodeState(n, api.NodeStatus_READY) })
	t.Logf("node READY after %v", time.Since(begin))
	eventually(t, 10*time.Second, "the agent has adopted the tasks", func() string {
		if waits := f.called("wait"); waits < 2 {
			return fmt.Sprint(waits)
		}
		return ""
	})
	// Once the orchestrator has handled a later service, it would have replaced tasks.
	later := replicas("later", 1)
	later.Task.Placement = &api.Placement{Constraints: []string{"node.hostname==nowhere"}}
	laterID := create(t, n, later).ID
	eventually(t, 10*time.Second, "a later service has a task", func() string {
		if len(tasks(n, laterID)) == 0 {
			return "not yet"
		}
		return ""
	})
	var got []string
	for _, x := range awaitLive(t, n, ids[0], 2) {
		got = append(got, x.ID)
	}
	if !sameSet(got, ids[1:]) {
		t.Errorf("tasks %v run, want the adopted %v", got, ids[1:])
	}
	if all := tasks(n, ids[0]); len(all) != 2 {
		t.Errorf("%d tasks where 2 were adopted", len(all))
	}
	for op, want := range map[string]int{"controller": 2, "wait": 2, "prepare": 0, "start": 0, "shutdown": 0, "remove": 0} {
		if c := f.called(op); c != want {
			t.Errorf("%s called %d times, want %d", op, c, want)
		}
	}
}

// TestRestarts is case store-3: three restarts, a new address, the loss of the
// raft directory, and a new hostname.
func TestRestarts(t *testing.T) {
	t.Parallel()
	dir := stateDir(t)
	n := startNode(t, dir, newFake(), nil)
	id := n.NodeID()
	s := create(t, n, replicas("web", 1))
	was := awaitLive(t, n, s.ID, 1)[0].ID
	n.stop()
	for i, change := range []func(*Config){
		nil,
		func(c *Config) { c.AdvertiseAddr = "127.0.0.9" },
		func(c *Config) { c.Hostname = "renamed" },
	} {
		f := nextFake(n)
		n = startNode(t, dir, f, change)
		if n.NodeID() != id {
			t.Errorf("restart %d: node ID %s became %s", i, id, n.NodeID())
		}
		if x := awaitLive(t, n, s.ID, 1)[0].ID; x != was || f.called("start") != 0 {
			t.Errorf("restart %d: task %s runs instead of %s", i, x, was)
		}
		eventually(t, 5*time.Second, "one member with the new address", func() string {
			m := n.m().raft.Members()
			if len(m) == 1 && m[0].ID == id && m[0].Addr == n.AdvertiseAddr() && m[0].Leader {
				return ""
			}
			return fmt.Sprintf("%+v, address %s", m, n.AdvertiseAddr())
		})
		if err := n.stop(); err != nil {
			t.Fatal(err)
		}
	}
	cluster := n.ClusterID()
	if err := os.Rename(dir+"/raft", dir+"/found"); err != nil {
		t.Fatal(err)
	}
	f := nextFake(n)
	var logged testutil.Buffer
	n = startNode(t, dir, f, func(c *Config) {
		c.Logger = slog.New(slog.NewTextHandler(&logged, nil))
	})
	if n.NodeID() != id {
		t.Errorf("node ID %s became %s with the loss of the store", id, n.NodeID())
	}
	if len(n.m().raft.Members()) != 1 {
		t.Errorf("members %+v", n.m().raft.Members())
	}
	eventually(t, 5*time.Second, "the tasks of the lost store are removed", func() string {
		if f.called("remove") == 1 {
			return ""
		}
		return fmt.Sprint(f.called("remove"))
	})
	awaitLive(t, n, create(t, n, replicas("again", 1)).ID, 1)
	n.stop()
	if want := "cluster store missing"; !strings.Contains(logged.String(), want) {
		t.Errorf("the log does not say %q: %s", want, &logged)
	}

	// The store is back, as if its file system had not been mounted.
	for from, to := range map[string]string{"found": "raft", "certificates." + cluster: "certificates"} {
		if err := errors.Join(os.RemoveAll(filepath.Join(dir, to)), os.Rename(filepath.Join(dir, from), filepath.Join(dir, to))); err != nil {
			t.Fatal(err)
		}
	}
	n = startNode(t, dir, newFake(), nil)
	if n.ClusterID() != cluster || n.NodeID() != id {
		t.Errorf("node %s of cluster %s, was %s of %s", n.NodeID(), n.ClusterID(), id, cluster)
	}
	awaitLive(t, n, s.ID, 1)
}

func nodeState(n *running, want api.NodeStatus_State) string {
	var node *api.Node
	n.Store().View(func(tx store.ReadTx) { node = store.GetNode(tx, n.NodeID()) })
	if node == nil {
		return "no node object"
	}
	if node.Status.State != want {
		return node.Status.State.String()
	}
	return ""
}

func sameSet(a, b []string) bool {
	in := map[string]bool{}
	for _, x := range a {
		in[x] = true
	}
	for _, x := range b {
		if !in[x] {
			return false
		}
	}
	return len(a) == len(b)
}
