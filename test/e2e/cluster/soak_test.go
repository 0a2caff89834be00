// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

var (
	soakKills = flag.Int("kills", 2, "number of leaders that TestSoak kills")
	lostNodes = flag.Int("lost", 1, "number of nodes that TestLostNode takes away, one after the other")
)

// containerPIDs returns the main PID of each container of a service, by
// container ID, on all nodes except one. A restarted container has another PID.
func containerPIDs(s *harness.Site, service string, but int) map[string]int {
	s.T.Helper()
	out := map[string]int{}
	for i, d := range s.Nodes {
		if i == but {
			continue
		}
		for _, id := range strings.Fields(d.Docker("ps", "-q", "--no-trunc", "--filter", "name="+service+".")) {
			c, ok := d.FindContainer(id)
			if !ok {
				s.T.Fatalf("container %s is gone", id)
			}
			out[id] = c.State.Pid
		}
	}
	return out
}

// soakService creates a cluster of three managers and a service with a task on
// each. Its probe timeout is long: on a machine that runs three nodes the
// default for published services can be too short, and healthy tasks would be
// replaced.
func soakService(s *harness.Site) {
	s.T.Helper()
	s.Join(1, "manager")
	s.Join(2, "manager")
	s.Nodes[0].Docker("service", "create", "-q", "--name", "web", "--replicas", "3", "-p", "8080:80",
		harness.ProbePath, harness.ProbePort, "--health-interval", "1s", "--health-timeout", "30s", "app:1", "/app")
	for i := range s.Nodes {
		addr := s.Addr(i) + ":8080"
		harness.Eventually(s.T, 20*time.Second, fmt.Sprintf("all tasks answer through node %d", i), func() bool {
			seen := s.CountAnswers(addr, 6)
			return len(seen) == 3 && !strings.Contains(fmt.Sprint(seen), "error")
		})
	}
}

// Leaders are killed and restarted under load, one after the other. A new
// leader is elected within 5 s, no request fails, since each daemon is back before two
// polls have failed, and no container is disturbed. The published port of a killed daemon keeps working too, because
// the kernel keeps its rules.
func TestSoak(t *testing.T) {
	harness.RequireTunnels(t)
	harness.Parallel(t)
	s := harness.NewSite(t, 3)
	soakService(s)
	before := containerPIDs(s, "web", -1)
	if len(before) != 3 {
		t.Fatalf("containers are %v, want 3", before)
	}
	load := s.StartLoad(8080, 10*time.Second)
	var elections []time.Duration
	for range *soakKills {
		leader := s.Leader(-1)
		killed := time.Now()
		s.Nodes[leader].Kill()
		s.Leader(leader)
		elections = append(elections, time.Since(killed))
		s.Nodes[leader].Start()
		load.Down[leader] = append(load.Down[leader], harness.Span{From: killed, To: time.Now()})
		harness.Eventually(t, time.Minute, "all managers are reachable", func() bool { return s.Reachable() == 3 })
	}
	up, down := load.Finish()
	slices.Sort(elections)
	t.Logf("%d kills: election took %v at best, %v in the median, %v at worst; failed requests to managers that were up: %d, down: %d",
		*soakKills, elections[0].Round(time.Millisecond), elections[len(elections)/2].Round(time.Millisecond),
		elections[len(elections)-1].Round(time.Millisecond), len(up), len(down))
	if worst := elections[len(elections)-1]; worst > *electionBound {
		t.Errorf("the slowest election took %v, want at most %v", worst, *electionBound)
	}
	if failed := append(up, down...); len(failed) > 0 {
		t.Errorf("%d requests failed, the first at %v: %v", len(failed), failed[0].At, failed[0].Err)
	}
	if after := containerPIDs(s, "web", -1); !maps.Equal(before, after) {
		t.Errorf("containers and their PIDs were %v and are %v", before, after)
	}
	if list := s.Nodes[0].Tasks("web"); len(list) != 3 {
		t.Errorf("web has had %d tasks, want the first 3: %+v", len(list), list)
	}
}

// lose simulates the loss of a machine: it disconnects the node and kills all
// its processes.
func lose(s *harness.Site, i int) {
	s.T.Helper()
	d := s.Nodes[i]
	var pids []int
	for _, id := range strings.Fields(d.Docker("ps", "-q", "--no-trunc")) {
		if c, ok := d.FindContainer(id); ok {
			pids = append(pids, c.State.Pid)
		}
	}
	s.Cut(i, true)
	d.Kill()
	pids = append(pids, harness.ProcessesOf(d.Dir)...)
	for _, pid := range pids {
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
			s.T.Fatalf("kill %d: %v", pid, err)
		}
	}
}

// After the loss of a machine, the remaining managers send it requests until they suspect
// it. If they are too busy for that, two missed polls end it: after 12 seconds at
// most (docs/reference/cluster.md). The lost tasks are replaced, and the machine can rejoin.
func TestLostNode(t *testing.T) {
	harness.RequireTunnels(t)
	harness.Parallel(t)
	const interval, timeout = 5 * time.Second, 2 * time.Second
	s := harness.NewSite(t, 3)
	soakService(s)
	// Otherwise the node is Down after 15 s, or 30 s under a new leader that never saw it.
	s.Nodes[0].Docker("swarm", "update", "--dispatcher-heartbeat", "2500ms")
	for range *lostNodes {
		gone := s.Leader(-1)
		id, kept := harness.Node(t, s.Nodes[gone]), containerPIDs(s, "web", gone)
		load := s.StartLoad(8080, 5*time.Second)
		harness.Eventually(t, time.Minute, "all managers are reachable", func() bool { return s.Reachable() == 3 })
		cut := time.Now()
		lose(s, gone)
		load.Down[gone] = []harness.Span{{From: cut.Add(-time.Second)}}
		s.Leader(gone)
		elected := time.Since(cut)
		other := s.Nodes[(gone+1)%3]
		harness.Eventually(t, 2*time.Minute, "the lost node's task is replaced", func() bool {
			list, err := other.TryTasks("web")
			list = slices.DeleteFunc(list, func(x harness.Task) bool { return harness.NotRunning(x) || x.NodeID == id })
			return err == nil && len(list) == 3
		})
		t.Logf("node %d lost: new leader after %v, task replaced after %v", gone, elected.Round(time.Millisecond), time.Since(cut).Round(time.Millisecond))
		if elected > *electionBound {
			t.Errorf("the election took %v, want at most %v", elected, *electionBound)
		}
		up, _ := load.Finish()
		first, last := time.Duration(0), time.Duration(0)
		for _, f := range up {
			first, last = min(first, f.At.Sub(cut)), max(last, f.At.Sub(cut))
		}
		// Two managers remain, and one of the three tasks is gone.
		const worst = 2*interval + timeout
		most := int(worst.Seconds()) * *harness.LoadRate * 2 / 3
		t.Logf("failed requests to the remaining managers: %d, the last one sent %v after the loss; expected at most %d, until %v",
			len(up), last.Round(time.Millisecond), most, worst)
		// Requests that were open at the loss were sent shortly before it.
		if first < -5*time.Second || last > worst+3*time.Second || len(up) > most*3/2 {
			t.Errorf("%d requests failed, sent from %v to %v after the loss; want about %d at most, until %v", len(up), first, last, most, worst)
		}
		now := containerPIDs(s, "web", gone)
		for container, pid := range kept {
			if now[container] != pid {
				t.Errorf("container %s of a remaining manager is gone or was restarted\n%s\n%s", container[:12],
					other.Docker("service", "ps", "--no-trunc", "web"), other.Docker("node", "ls"))
			}
		}
		s.Cut(gone, false)
		s.Nodes[gone].Start()
		harness.Eventually(t, 2*time.Minute, "the lost node is back and three tasks run", func() bool {
			list, err := s.Nodes[gone].TryTasks("web")
			return err == nil && len(slices.DeleteFunc(list, harness.NotRunning)) == 3 && s.Reachable() == 3
		})
	}
}

// A service that keeps failing uses up its restart budget while leaders are
// killed. No attempt is lost or counted twice.
func TestBudgetSurvivesLeaderKills(t *testing.T) {
	testutil.Core(t)
	harness.Parallel(t)
	const attempts = 6
	s := harness.NewSite(t, 3)
	s.Join(1, "manager")
	s.Join(2, "manager")
	runs := filepath.Join(s.Nodes[0].Dir, "runs")
	if err := os.Mkdir(runs, 0o777); err != nil {
		t.Fatal(err)
	}
	s.Nodes[0].Docker("service", "create", "-d", "-q", "--name", "failing", "--restart-max-attempts", strconv.Itoa(attempts), "--restart-delay", "300ms",
		"--restart-condition", "on-failure", "--mount", "type=bind,src="+runs+",dst=/runs", "app:1", "sh", "-c", "touch /runs/$(hostname); sleep 1.5; exit 1")
	made := func() int {
		list, err := os.ReadDir(runs)
		if err != nil {
			t.Fatal(err)
		}
		return len(list)
	}
	for kill := range 2 {
		harness.Eventually(t, 2*time.Minute, "some tasks have run", func() bool { return made() >= 2*(kill+1) })
		leader := s.Leader(-1)
		s.Nodes[leader].Kill()
		next := s.Leader(leader)
		// Each task except the first is an attempt, which is counted before the task runs.
		before, used := 0, 0
		harness.Eventually(t, time.Minute, "the new leader reports the budget", func() (ok bool) {
			before = made()
			used, ok = budget(s.Nodes[next], "failing")
			return ok
		})
		if after := made(); before > used+1 || used > after {
			t.Errorf("%d attempts counted after kill %d, but %d to %d tasks ran", used, kill, before, after)
		}
		s.Nodes[leader].Start()
	}
	d := s.Nodes[s.Leader(-1)]
	harness.Eventually(t, 2*time.Minute, "the budget is exhausted", func() bool {
		list, err := d.TryTasks("failing")
		used, ok := budget(d, "failing")
		return err == nil && ok && used == attempts && !slices.ContainsFunc(list, func(x harness.Task) bool {
			return x.DesiredState == "running" || x.DesiredState == "ready"
		})
	})
	if n := made(); n != 1+attempts {
		t.Errorf("%d tasks ran, want the first and %d attempts", n, attempts)
	}
}

// budget returns how many attempts the only slot of a service has used.
func budget(d *harness.Daemon, service string) (used int, ok bool) {
	data, err := d.Get("/satl/v1/services/" + service)
	if err != nil {
		return 0, false
	}
	var more struct {
		Budget struct{ Slots []struct{ Used int } }
	}
	if err := json.Unmarshal(data, &more); err != nil || len(more.Budget.Slots) != 1 {
		d.T.Errorf("budget of %s is not that of one slot: %s (%v)", service, data, err)
		return 0, false
	}
	return more.Budget.Slots[0].Used, true
}
