// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/api/satl"
	"satld/test/e2e/internal/harness"
)

// While the only manager is frozen, unhealthy tasks are not stopped, and a worker that restarts
// keeps its routes to the tasks of another.
func TestWithoutLeader(t *testing.T) {
	harness.RequireTunnels(t)
	harness.Parallel(t)
	s := harness.NewSite(t, 3, "--node-health-interval", "500ms")
	manager, a, b := s.Nodes[0], s.Nodes[1], s.Nodes[2]
	s.Join(1, "worker")
	s.Join(2, "worker")
	manager.Docker("network", "create", "-d", "overlay", "back")
	manager.CreateChecked("web", "--mode", "global", "--constraint", "node.role==worker", "--network", "back", "-p", "8080:80", "--health-retries", "1", "--health-start-period", "1m")
	answering := func(what string, tasks int) {
		t.Helper()
		harness.Eventually(t, 30*time.Second, what, func() bool {
			seen := s.CountAnswers(s.Addr(1)+":8080", 4)
			return len(seen) == tasks && !strings.Contains(fmt.Sprint(seen), "error")
		})
	}
	answering("both tasks answer", 2)
	onA, onB := a.OnlyContainer("web"), b.OnlyContainer("web")
	hosts, back := []string{"web"}, manager.Inspect("network", "back")["Id"]
	for _, vip := range manager.Service("web").Endpoint.VirtualIPs {
		if addr, _, _ := strings.Cut(vip.Addr, "/"); vip.NetworkID == back {
			hosts = append(hosts, addr)
		}
	}
	if len(hosts) != 2 {
		t.Fatalf("want a name and a virtual IP: %v", hosts)
	}
	if err := manager.Cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := manager.Cmd.Process.Signal(syscall.SIGCONT); err != nil {
			t.Error(err)
		}
	}()

	a.Term()
	a.Start()
	a.MakeUnhealthy(onA.ID) // so that the new daemon must write the pools
	answering("the other node's task answers alone", 1)
	for _, host := range hosts {
		harness.Eventually(t, 30*time.Second, host+" leads to the other node's task", func() bool {
			_, _, err := a.Try("exec", onA.ID, "/app", "-probe", "http://"+host+"/work")
			return err == nil
		})
	}

	b.MakeUnhealthy(onB.ID)
	b.AwaitContainer(30*time.Second, onB.ID, "the unhealthy task is still probed", func(c container.InspectResponse) bool {
		return c.State.Health.FailingStreak >= 4
	})
	a.MakeHealthy(onA.ID)
	b.MakeHealthy(onB.ID)
	answering("both tasks answer again", 2)

	a.Docker("swarm", "leave")
	if routes, err := os.ReadFile(filepath.Join(a.State, "routes.json")); err != nil && !os.IsNotExist(err) || strings.Contains(string(routes), onB.ID) {
		t.Errorf("the routes after leaving: %s (%v)", routes, err)
	}
}

// The node of the only task loses the manager, but not the other worker. The task is replaced, and
// stopped when its node is back. No request through a worker fails.
func TestWorkerLosesManager(t *testing.T) {
	harness.LinuxOnly(t, needsDropRules)
	harness.Parallel(t)
	s := harness.NewSite(t, 3)
	manager, away := s.Nodes[0], s.Nodes[1]
	manager.Docker("swarm", "update", "--dispatcher-heartbeat", "2s")
	s.Join(1, "worker")
	manager.CreateChecked("web", "--constraint", "node.role==worker", "-p", "8080:80")
	harness.Eventually(t, 30*time.Second, "the task runs", func() bool { return len(manager.Running("web")) == 1 })
	s.Join(2, "worker")
	old := away.Docker("ps", "-q")
	answers := func() int { return s.CountAnswers(s.Addr(2)+":8080", 4)[old] }
	harness.Eventually(t, 30*time.Second, "the task answers", func() bool { return answers() == 4 })

	load := s.StartLoad(8080, 10*time.Second)
	dropPacketsFrom(s, 0, 1)
	dropPacketsFrom(s, 1, 0)
	harness.Eventually(t, time.Minute, "a successor takes over", func() bool { return answers() == 0 })
	setDropRules(s, 0)
	setDropRules(s, 1)
	harness.Eventually(t, time.Minute, "the surplus task is stopped", func() bool { return away.Docker("ps", "-q") == "" })
	load.Stop()
	load.Wg.Wait()
	for i, r := range load.Reports[1:] {
		if len(r.Failures) > 0 {
			t.Errorf("through worker %d: %v", i+1, r)
		}
	}
}

// One of two managers is away. The other restarts its crashed task, with its secret and its address, and its
// status says what it knows. The restart counts when there is a leader again.
func TestRestartWithoutLeader(t *testing.T) {
	harness.RequireTunnels(t)
	harness.Parallel(t)
	s := harness.NewSite(t, 3)
	a, away := s.Nodes[0], s.Nodes[1]
	s.Join(1, "manager")
	s.Join(2, "worker")
	a.CreateFromText("secret", "key", "kept")
	a.CreateChecked("web", "--constraint", "node.id=="+harness.Node(t, a), "-p", "8080:80", "--secret", "key", "--restart-max-attempts", "2", "--restart-delay", "10s")
	answers := func(what string) {
		t.Helper()
		harness.Eventually(t, time.Minute, what, func() bool { _, err := s.Fetch(s.Addr(2) + ":8080"); return err == nil })
	}
	status := func(what string, want ...string) {
		t.Helper()
		harness.Eventually(t, time.Minute, what, func() bool {
			out, _ := a.Satl("status", "web")
			return !slices.ContainsFunc(want, func(text string) bool { return !strings.Contains(out, text) })
		})
	}
	answers("the task answers on another node")
	before := a.OnlyContainer("web")
	away.Term()
	harness.Eventually(t, time.Minute, "there is no leader", func() bool { out, _ := a.Satl("status"); return strings.Contains(out, "no leader") })

	harness.Signal(t, before.State.Pid, syscall.SIGKILL)
	status("the status has the crash", "web: down", "exit code 137")
	a.AwaitContainer(time.Minute, before.ID, "the task runs again", func(c container.InspectResponse) bool {
		return c.RestartCount == 1 && c.State.Health.Status == container.Healthy
	})
	answers("the restarted task answers on another node")
	status("the status has the recovery", "web: healthy")
	if got := a.Docker("exec", before.ID, "cat", "/run/secrets/key"); got != "kept" {
		t.Errorf("the secret is %q", got)
	}

	away.Start()
	harness.Eventually(t, time.Minute, "the leader counts the restart", func() bool {
		var all satl.Status
		a.MustCall("GET", "/satl/v1/status", nil, &all)
		return len(all.Problems) == 0 && all.Services[0].Restarts == 1 && *all.Services[0].RestartsLeft == 1
	})
	if tasks := a.Tasks("web"); len(tasks) != 1 {
		t.Errorf("the restarted task was replaced: %v", tasks)
	}
}
