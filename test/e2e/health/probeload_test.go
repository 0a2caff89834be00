// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/e2e/internal/raftlog"
	"satld/test/testutil"
)

// A probe that prints 300 MB neither grows the daemon's memory nor delays its
// DNS answers.
func TestGiantProbeOutput(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Term()
	d.Env = append(d.Env, "GOGC=100") // as in production; scripts/tiers can raise it
	d.Start()
	ctl := harness.ControlDir(t)
	d.Create("web", harness.Shell("[ -e /ctl/flood ] || exit 0; yes 2>/dev/null | head -c 300000000; exit 1", harness.Timing(time.Second, 3*time.Minute, 1000)), harness.BindControl(ctl))
	d.AwaitHealth(20*time.Second, "web", "healthy")
	for range 50 { // bring the daemon to its normal size
		d.Resolve("web")
		d.FindContainer("web")
	}
	pid := d.Cmd.Process.Pid
	before, peak := watchMemory(t, pid)
	harness.Touch(t, ctl, "flood")
	var took []time.Duration
	c, _ := d.FindContainer("web")
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for flood := time.Now(); c.State.Health.FailingStreak < 1; <-tick.C {
		if testutil.Expired(flood, time.Minute) {
			t.Fatalf("the probe still runs after a minute: %+v", c.State.Health)
		}
		start := time.Now()
		d.Resolve("web")
		took = append(took, time.Since(start))
		if len(took)%10 == 0 {
			c, _ = d.FindContainer("web")
		}
	}
	grown := peak() - before
	slices.Sort(took)
	p99 := took[len(took)*99/100]
	t.Logf("the daemon grew by %d KiB from %d KiB; %d DNS lookups, p99 %v, slowest %v", grown>>10, before>>10, len(took), p99, took[len(took)-1])
	if grown > 10<<20 {
		t.Errorf("the daemon grew by %d KiB, want at most 10 MiB", grown>>10)
	}
	if p99 > testutil.Scaled(500*time.Millisecond) {
		t.Errorf("99th percentile of DNS lookups during the probe is %v, want at most 500ms", p99)
	}
	if n := len(c.State.Health.Log); n > 5 {
		t.Errorf("the health log has %d results, want at most 5", n)
	}
	last := c.State.Health.Log[len(c.State.Health.Log)-1]
	if len(last.Output) != 4096 || last.ExitCode != 1 {
		t.Errorf("result is %d with %d bytes of output, want 1 with 4096: %.80q", last.ExitCode, len(last.Output), last.Output)
	}
}

// Many containers are probed without a false failure and without writes to the
// store. After a restart the daemon spreads the first probes (cases store-1,
// probe-5 and probe-6).
func TestManyProbes(t *testing.T) {
	harness.Alone(t)
	const tasks = 20
	d := harness.Loaded(t)
	ctl := harness.ControlDir(t)
	// The probes take a second while /ctl/slow exists.
	line := `[ ! -e /ctl/slow ] && exit 0; sleep 1`
	d.Create("web", harness.Shell(line, harness.Timing(time.Second, 5*time.Second, 1), harness.Starting(0, 5*time.Second)), harness.BindControl(ctl), harness.Replicas(tasks))
	harness.Eventually(t, 90*time.Second, "all tasks run", func() bool { return len(d.Running("web")) == tasks })

	// In the steady state there is no failure, one verdict per container, and
	// no write to the raft log.
	ids := func() (list []string) {
		for _, x := range d.Running("web") {
			list = append(list, x.Status.ContainerStatus.ContainerID)
		}
		return list
	}()
	db := filepath.Join(d.State, "raft", "log.db")
	if matches, _ := filepath.Glob(filepath.Join(d.State, "*", "log.db")); len(matches) == 1 {
		db = matches[0]
	}
	// The last reports of RUNNING may still be written in a batch.
	harness.Eventually(t, 20*time.Second, "the store is no longer written", func() bool {
		before := harness.LastWrite(t, db)
		time.Sleep(2 * time.Second)
		return harness.LastWrite(t, db) == before
	})
	start, used := time.Now(), cpu(t, d.Cmd.Process.Pid)
	const steady = 8 * time.Second
	time.Sleep(steady)
	ended := time.Now()
	used = cpu(t, d.Cmd.Process.Pid) - used
	t.Logf("with %d probes a second the daemon used %.1f %% of a core", tasks, 100*used.Seconds()/steady.Seconds())
	for _, id := range ids {
		c, _ := d.FindContainer(id)
		for _, r := range c.State.Health.Log {
			if r.ExitCode != 0 {
				t.Errorf("%s: probe failed with %d %q", c.Name, r.ExitCode, r.Output)
			}
		}
		if c.State.Health.Status != "healthy" || len(c.State.Health.Log) != 5 {
			t.Errorf("%s: health is %+v, want healthy with 5 results", c.Name, c.State.Health)
		}
	}
	if n := strings.Count(d.FullLog(), `msg="health changed"`); n != tasks {
		t.Errorf("the log has %d changes of health, want %d", n, tasks)
	}

	// All probes are due at once and take a second each. A container has one at
	// a time, and missed ones are not queued.
	harness.Touch(t, ctl, "slow")
	time.Sleep(1500 * time.Millisecond)
	most := 0
	for until := time.Now().Add(5 * time.Second); time.Now().Before(until); {
		all := probeHelpers(d.Cmd.Process.Pid)
		most = max(most, len(all))
		time.Sleep(50 * time.Millisecond)
	}
	removeFile(t, ctl, "slow")
	if most > tasks || most == 0 {
		t.Errorf("%d probes ran at a time, want 1 to %d", most, tasks)
	}
	for _, id := range ids {
		c, _ := d.FindContainer(id)
		log := c.State.Health.Log
		for i := 1; i < len(log); i++ {
			if wait := log[i].Start.Sub(log[i-1].End); wait < time.Second-10*time.Millisecond {
				t.Errorf("%s: a probe started %v after the previous one, want an interval of 1s", c.Name, wait)
			}
		}
	}

	// After a restart the first probes are spread over the 5 s until they are
	// due.
	d.Kill()
	tasksWritten := 0
	for _, w := range raftlog.Read(d) {
		if w.At.After(start) && w.At.Before(ended) {
			t.Logf("written %v after the start of the steady phase: %s", w.At.Sub(start), w.What)
			if strings.Contains(w.What, "task") || strings.Contains(w.What, "service") {
				t.Error("probes caused a write to the store")
			}
		} else if strings.Contains(w.What, "task") {
			tasksWritten++
		}
	}
	if tasksWritten == 0 {
		t.Error("the raft log has no task: this test shows nothing")
	}
	d.Start()
	var firsts []time.Time
	for _, id := range ids {
		c := d.AwaitProbes(5*time.Second+2*harness.Slack(), id, 1)
		firsts = append(firsts, c.State.Health.Log[0].Start)
	}
	slices.SortFunc(firsts, time.Time.Compare)
	buckets := map[int]int{}
	for _, at := range firsts {
		buckets[int(at.Sub(firsts[0])/time.Second)]++
	}
	t.Logf("first probes after the restart, by second: %v", buckets)
	for second, n := range buckets {
		if n > 2*tasks/5 {
			t.Errorf("%d of %d first probes ran in second %d, want them spread", n, tasks, second)
		}
	}
	if spread := firsts[tasks-1].Sub(firsts[0]); spread < 3*time.Second {
		t.Errorf("all first probes ran within %v, want at least 3s", spread)
	}
	if len(d.Running("web")) != tasks {
		t.Errorf("%d of %d tasks run after the restart", len(d.Running("web")), tasks)
	}
}

// While the probes of one service hang, a task of another becomes RUNNING, and is withdrawn when it fails.
func TestHangingProbesDelayNoOthers(t *testing.T) {
	harness.Alone(t)
	const tasks = 16
	d := harness.Loaded(t)
	d.Create("stuck", harness.Shell("sleep 3600", harness.Timing(time.Second, time.Hour, 3)), harness.Replicas(tasks))
	harness.Eventually(t, 90*time.Second, "all probes hang", func() bool { return len(probeHelpers(d.Cmd.Process.Pid)) == tasks })
	ctl := harness.ControlDir(t)
	d.Create("web", harness.Shell("[ ! -e /ctl/bad ]", harness.Timing(time.Second, time.Minute, 2)), harness.BindControl(ctl))
	harness.Eventually(t, 20*time.Second, "the task runs", func() bool { return len(d.Running("web")) == 1 })
	harness.Touch(t, ctl, "bad")
	harness.Eventually(t, 20*time.Second, "the task is withdrawn", func() bool { return len(d.Resolve("web")) == 0 })
}
