// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/moby/swarmkit/v2/api"

	"satld/test/e2e/internal/harness"
	"satld/test/e2e/internal/raftlog"
	"satld/test/testutil"
)

// The cases of testdata/cases/store.yaml that need a whole daemon. The packages
// raft, cluster, orchestrator and api test the others.

// TestStore1 checks that probes with changing output write nothing to the
// store, that a task turning unhealthy is reported in one entry with the
// probe's output, and that the first result is visible at once (case store-1).
// TestManyProbes does the same with many containers.
func TestStore1(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	ctl := harness.ControlDir(t)
	const words = "the last words: 42"
	d.Create("web", harness.Shell(`date +%s%N; [ ! -e /ctl/bad ] || { echo the last words: $((40+2)); exit 1; }`, harness.Timing(time.Second, 5*time.Second, 1)), harness.BindControl(ctl))
	harness.Eventually(t, 30*time.Second, "the task runs", func() bool { return len(d.Running("web")) == 1 })
	first := d.Running("web")[0].Status.ContainerStatus.ContainerID
	c := d.AwaitProbes(10*time.Second, first, 1)
	if late := time.Since(c.State.Health.Log[0].End); late > testutil.Scaled(time.Second) && len(c.State.Health.Log) == 1 {
		t.Errorf("the first result was visible only %v after the probe", late)
	}
	harness.Eventually(t, time.Minute, "the deploy is recorded", func() bool {
		all := d.Incidents()
		return len(all) > 0 && !all[0].End.IsZero()
	})
	db := filepath.Join(d.State, "raft", "log.db")
	harness.Eventually(t, 20*time.Second, "the store is no longer written", func() bool {
		before := harness.LastWrite(t, db)
		time.Sleep(1500 * time.Millisecond)
		return harness.LastWrite(t, db) == before
	})
	at := harness.LastWrite(t, db)
	c = d.AwaitProbes(10*time.Second, first, 1)
	start := c.State.Health.Log[len(c.State.Health.Log)-1].End
	d.AwaitContainer(20*time.Second, first, "probed five more times with different output", func(c container.InspectResponse) bool {
		said := map[string]bool{}
		for _, r := range c.State.Health.Log {
			if r.Start.After(start) {
				said[r.Output] = true
			}
		}
		return len(said) == 5
	})
	if now := harness.LastWrite(t, db); now != at {
		t.Errorf("probes caused a write to the store")
	}
	harness.Touch(t, ctl, "bad")
	failed := d.AwaitTask(20*time.Second, "web", "failed", harness.Failed)
	if !strings.Contains(failed.Status.Err, words) {
		t.Errorf("Status.Err is %q, want the probe's output in it", failed.Status.Err)
	}
	d.AwaitTask(20*time.Second, "web", "no longer wanted to run", func(x harness.Task) bool { return x.ID == failed.ID && x.DesiredState != "running" })
	d.Kill()
	// The node's report is one entry. The orchestrator's decision, here not to
	// replace the task, is another that holds the whole task again. A node may
	// repeat its report unchanged.
	reports, decisions, seen, known := 0, 0, "", map[string]bool{}
	for _, e := range raftlog.Read(d) {
		for _, x := range e.Tasks {
			says := fmt.Sprint(x.DesiredState, x.Status.State, x.Status.Err, x.Annotations)
			switch {
			case !strings.Contains(x.Status.Err, words), known[says]:
				continue
			case x.DesiredState == api.TaskStateRunning:
				reports++
			default:
				decisions++
			}
			seen, known[says] = seen+fmt.Sprintf("%v\n", x), true
		}
	}
	if reports != 1 || decisions != 1 {
		t.Errorf("the log has %d reports of the failure and %d decisions, want one each:\n%s", reports, decisions, seen)
	}
	d.Start()
}

// TestStore4 checks that a daemon with a damaged store exits with the name of
// the file and what to do, without touching a container. With an intact copy in
// its place it adopts the containers (case store-4).
func TestStore4(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Create("web", harness.Shell("true"))
	c := d.AwaitHealth(20*time.Second, "web", "healthy")
	d.Kill()
	db := filepath.Join(d.State, "raft", "log.db")
	good, err := os.ReadFile(db)
	if err != nil {
		t.Fatal(err)
	}
	page := os.Getpagesize()
	for what, bad := range map[string][]byte{
		"both meta pages corrupted": slices.Concat(bytes.Repeat([]byte("bad "), page/2), good[2*page:]),
		"truncated":                 good[:len(good)/2],
	} {
		if err := os.WriteFile(db, bad, 0o600); err != nil {
			t.Fatal(err)
		}
		out, err := exec.Command(filepath.Join(harness.Bin, "satld"), d.Flags()...).CombinedOutput()
		exit, ok := err.(*exec.ExitError)
		if !ok || exit.ExitCode() != 1 || !strings.Contains(string(out), "satld: "+db+" is damaged") ||
			!strings.Contains(string(out), "--force-new-cluster") || strings.Contains(string(out), "panic") {
			t.Errorf("%s: got %v, want exit status 1, the file's name and advice: %s", what, err, out)
		}
		if !harness.ProcessAlive(c.State.Pid) {
			t.Fatalf("%s: the container is gone", what)
		}
	}
	if err := os.WriteFile(db, good, 0o600); err != nil {
		t.Fatal(err)
	}
	d.Start()
	if now := d.AwaitHealth(20*time.Second, c.ID, "healthy"); now.State.Pid != c.State.Pid {
		t.Errorf("PID is %d, want %d", now.State.Pid, c.State.Pid)
	}
}
