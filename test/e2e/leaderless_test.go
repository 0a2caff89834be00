// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
)

// While the only manager is frozen, unhealthy tasks are not stopped, and a worker that restarts
// keeps its routes to the tasks of another.
func TestWithoutLeader(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3, "--node-health-interval", "500ms")
	manager, a, b := s.nodes[0], s.nodes[1], s.nodes[2]
	s.join(1, "worker")
	s.join(2, "worker")
	manager.docker("network", "create", "-d", "overlay", "back")
	manager.createChecked("web", "--mode", "global", "--constraint", "node.role==worker", "--network", "back", "-p", "8080:80", "--health-retries", "1", "--health-start-period", "1m")
	answering := func(what string, tasks int) {
		t.Helper()
		eventually(t, 30*time.Second, what, func() bool {
			seen := s.countAnswers(s.addr(1)+":8080", 4)
			return len(seen) == tasks && !strings.Contains(fmt.Sprint(seen), "error")
		})
	}
	answering("both tasks answer", 2)
	onA, onB := a.onlyContainer("web"), b.onlyContainer("web")
	hosts, back := []string{"web"}, manager.inspect("network", "back")["Id"]
	for _, vip := range manager.service("web").Endpoint.VirtualIPs {
		if addr, _, _ := strings.Cut(vip.Addr, "/"); vip.NetworkID == back {
			hosts = append(hosts, addr)
		}
	}
	if len(hosts) != 2 {
		t.Fatalf("want a name and a virtual IP: %v", hosts)
	}
	if err := manager.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := manager.cmd.Process.Signal(syscall.SIGCONT); err != nil {
			t.Error(err)
		}
	}()

	a.term()
	a.start()
	a.makeUnhealthy(onA.ID) // so that the new daemon must write the pools
	answering("the other node's task answers alone", 1)
	for _, host := range hosts {
		eventually(t, 30*time.Second, host+" leads to the other node's task", func() bool {
			_, _, err := a.try("exec", onA.ID, "/app", "-probe", "http://"+host+"/work")
			return err == nil
		})
	}

	b.makeUnhealthy(onB.ID)
	b.awaitContainer(30*time.Second, onB.ID, "the unhealthy task is still probed", func(c container.InspectResponse) bool {
		return c.State.Health.FailingStreak >= 4
	})
	a.makeHealthy(onA.ID)
	b.makeHealthy(onB.ID)
	answering("both tasks answer again", 2)

	a.docker("swarm", "leave")
	if routes, err := os.ReadFile(filepath.Join(a.state, "routes.json")); err != nil && !os.IsNotExist(err) || strings.Contains(string(routes), onB.ID) {
		t.Errorf("the routes after leaving: %s (%v)", routes, err)
	}
}

// The node of the only task loses the manager, but not the other worker. The task is replaced, and
// stopped when its node is back. No request through a worker fails.
func TestWorkerLosesManager(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3)
	manager, away := s.nodes[0], s.nodes[1]
	manager.docker("swarm", "update", "--dispatcher-heartbeat", "2s")
	s.join(1, "worker")
	manager.createChecked("web", "--constraint", "node.role==worker", "-p", "8080:80")
	eventually(t, 30*time.Second, "the task runs", func() bool { return len(manager.running("web")) == 1 })
	s.join(2, "worker")
	old := away.docker("ps", "-q")
	answers := func() int { return s.countAnswers(s.addr(2)+":8080", 4)[old] }
	eventually(t, 30*time.Second, "the task answers", func() bool { return answers() == 4 })

	load := s.startLoad(8080, 10*time.Second)
	s.dropPacketsFrom(0, 1)
	s.dropPacketsFrom(1, 0)
	eventually(t, time.Minute, "a successor takes over", func() bool { return answers() == 0 })
	s.setDropRules(0)
	s.setDropRules(1)
	eventually(t, time.Minute, "the surplus task is stopped", func() bool { return away.docker("ps", "-q") == "" })
	load.stop()
	load.wg.Wait()
	for i, r := range load.reports[1:] {
		if len(r.Failures) > 0 {
			t.Errorf("through worker %d: %v", i+1, r)
		}
	}
}
