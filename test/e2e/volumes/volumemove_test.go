// SPDX-License-Identifier: BSD-2-Clause

package volumes

import (
	"flag"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

var moveSize = flag.Int("volume-megabytes", 100, "size of the volume that TestVolumeMove moves")

// firstGap is an awk program that prints the first line that does not contain its number.
const firstGap = "$1 != NR { print NR, $1; exit }"

// A volume moves to another node while its task writes numbered lines. The next task finds all lines
// that the last one has reported as written, and no gap. Meanwhile all unused volumes are pruned.
func TestVolumeMove(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	s.Join(1, "worker")
	manager, worker := s.Nodes[0], s.Nodes[1]
	own, away := harness.Node(t, manager), harness.Node(t, worker)
	worker.Docker("run", "--rm", "-v", "data:/data", "app:1", "sh", "-c", fmt.Sprintf("head -c %d000000 /dev/urandom >/data/ballast", *moveSize))
	worker.Docker("tag", "app:1", "localhost:1/db:1") // there is no such registry
	manager.Docker("service", "create", "-q", "--name", "db", "--restart-delay", "0s", "--stop-signal", "KILL", "--mount", "type=volume,source=data,target=/data",
		"localhost:1/db:1", "sh", "-c", `touch /data/log; n=$(wc -l </data/log); echo found $n; while :; do n=$((n+1)); echo $n >>/data/log && echo $n; usleep 10000; done`)
	harness.Eventually(t, 30*time.Second, "the task runs with its volume", func() bool { return manager.Placement("db")[away] == 1 })
	first := worker.OnlyContainer("db").ID
	_, stderr, err := manager.Client(filepath.Join(harness.Bin, "satl"), nil, "volume", "move", "data", own)
	if err == nil || !strings.Contains(stderr, "load the image there") || worker.OnlyContainer("db").ID != first {
		t.Fatalf("move to a node without the image: %v\n%s", err, stderr)
	}
	t.Log(stderr)
	manager.Docker("tag", "app:1", "localhost:1/db:1")
	for _, to := range []string{own, away} {
		from, at := worker, manager
		if to == away {
			from, at = manager, worker
		}
		old := from.OnlyContainer("db").ID
		harness.Eventually(t, 30*time.Second, "the task writes", func() bool { return strings.Count(from.Docker("logs", old), "\n") >= 10 })
		moved, pruned := make(chan struct{}), make(chan error, 1)
		go func() {
			for {
				_, _, err := at.Try("volume", "prune", "-af")
				select {
				case <-moved:
					pruned <- err
					return
				case <-time.After(50 * time.Millisecond):
				}
			}
		}()
		out, stderr, err := manager.Client(filepath.Join(harness.Bin, "satl"), nil, "volume", "move", "data", to)
		close(moved)
		if err := <-pruned; err != nil {
			t.Errorf("prune during the move: %v", err)
		}
		if err != nil || out != "data\n" || !strings.Contains(stderr, "down for ") {
			t.Fatalf("move to %s: %v\n%s%s", to, err, out, stderr)
		}
		t.Logf("moved to %s:\n%s", to, stderr)
		if on := manager.Placement("db"); on[to] != 1 {
			t.Errorf("the task runs on %v", on)
		}
		written := strings.Fields(from.Docker("logs", old))
		found := 0
		harness.Eventually(t, 30*time.Second, "the next task has read its volume", func() bool {
			n, err := fmt.Sscanf(at.Docker("logs", at.OnlyContainer("db").ID), "found %d", &found)
			return n == 1 && err == nil
		})
		var last int
		if _, err := fmt.Sscan(written[len(written)-1], &last); err != nil || last < 10 || found < last {
			t.Errorf("of %d lines, %d were found after the move, %v", last, found, err)
		}
		if left := from.Docker("volume", "ls", "-q"); left != "" {
			t.Errorf("left on the old node: %s", left)
		}
	}
	if wrong := worker.Docker("run", "--rm", "-v", "data:/data:ro", "app:1", "awk", firstGap, "/data/log"); wrong != "" {
		t.Errorf("number and text of the first wrong line: %s", wrong)
	}
	manager.Docker("service", "rm", "db")
}

// A move is interrupted on either node, while the task runs and while it is stopped. Then one node has the
// volume with all lines, the task runs there, and nothing is left on the other one.
func TestInterruptedVolumeMove(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	s.Join(1, "worker")
	nodes := s.Nodes
	ids := []string{harness.Node(t, nodes[0]), harness.Node(t, nodes[1])}
	nodes[1].Docker("run", "--rm", "-v", "data:/data", "app:1", "sh", "-c", "head -c 200000000 /dev/urandom >/data/ballast")
	nodes[0].Docker("service", "create", "-q", "--name", "db", "--restart-delay", "0s", "--stop-signal", "KILL", "--mount", "type=volume,source=data,target=/data",
		"app:1", "sh", "-c", `touch /data/log; n=$(wc -l </data/log); while :; do n=$((n+1)); echo $n >>/data/log; usleep 10000; done`)
	on := 1 // the node with the volume
	leftovers := func() (files []string) {
		for _, d := range nodes {
			found, err := filepath.Glob(filepath.Join(d.State, "volumes", "data", "*-*.json"))
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, found...)
		}
		return files
	}
	settled := func() bool {
		if len(leftovers()) > 0 || strings.Contains(nodes[0].Docker("node", "ls", "--format", "{{.Status}}"), "Down") {
			return false
		}
		placed, _, err := nodes[0].Try("service", "ps", "-q", "--filter", "desired-state=running", "db")
		if err != nil || placed == "" {
			return false
		}
		for i, id := range ids {
			if nodes[0].Placement("db")[id] == 1 && nodes[i].Docker("volume", "ls", "-q") == "data" && nodes[1-i].Docker("volume", "ls", "-q") == "" {
				on = i
				return true
			}
		}
		return false
	}
	harness.Eventually(t, 30*time.Second, "the task runs with its volume", settled)
	for _, c := range []struct {
		stage  string // the record that exists then
		victim int
	}{{"incoming", 0}, {"incoming", 1}, {"departing", 0}, {"departing", 1}} {
		var from int
		var ended chan string
		// A stage may be over before a busy machine sees it. Then the volume moves again.
		for begun := time.Now(); ; {
			from, ended = on, make(chan string, 1)
			go func() {
				out, stderr, err := nodes[0].Client(filepath.Join(harness.Bin, "satl"), nil, "volume", "move", "data", ids[1-from])
				ended <- fmt.Sprint(out, stderr, err)
			}()
			for len(ended) == 0 && !strings.Contains(fmt.Sprint(leftovers()), c.stage) {
				time.Sleep(time.Millisecond)
			}
			if len(ended) == 0 {
				break
			}
			result := <-ended
			if testutil.Expired(begun, time.Minute) {
				t.Fatalf("the move ended before the volume was %s: %s", c.stage, result)
			}
			harness.Eventually(t, 60*time.Second, "the task runs with its volume", settled)
		}
		nodes[c.victim].Kill()
		nodes[c.victim].Start()
		t.Logf("%s, node %d was killed, volume on %d: %s", c.stage, c.victim, from, <-ended)
		harness.Eventually(t, 60*time.Second, "one node has the volume and its task", settled)
		t.Logf("now on %d", on)
		if c.stage == "incoming" && on != from {
			t.Error("the volume has moved without its last lines")
		}
		if wrong := nodes[on].Docker("run", "--rm", "-v", "data:/data:ro", "app:1", "awk", firstGap, "/data/log"); wrong != "" {
			t.Errorf("number and text of the first wrong line: %s", wrong)
		}
	}
	nodes[0].Docker("service", "rm", "db")
}
