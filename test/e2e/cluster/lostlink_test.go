// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// A machine that loses its link leaves the pools of the other nodes without their polls, but
// keeps the traffic that no other task can take. Lost packets and a stalled daemon remove no node.
func TestLostLink(t *testing.T) {
	harness.RequireTunnels(t)
	harness.Parallel(t)
	s := harness.NewSite(t, 4, "--node-health-interval", "1h") // two nodes watch the lost one, and alert the third
	a, c := s.Nodes[0], s.Nodes[3]
	s.Join(1, "worker")
	s.Join(2, "worker")
	s.Join(3, "worker")
	a.Docker("swarm", "update", "--dispatcher-heartbeat", "10m") // so that no node is Down
	a.CreateChecked("web", "--mode", "global", "-p", "8080:80")
	a.CreateChecked("single", "--constraint", "node.id=="+harness.Node(t, c), "-p", "8081:80")
	answering := func(i, tasks int) func() bool {
		return func() bool {
			seen := s.CountAnswers(s.Addr(i)+":8080", 2*tasks)
			for body := range seen {
				if strings.HasPrefix(body, "error") {
					return false
				}
			}
			return len(seen) == tasks
		}
	}
	serves := func(service, count string) func() bool {
		return func() bool {
			out, _ := a.Satl("health", service)
			return strings.Contains(out, count+" tasks serving") || strings.Contains(out, count+" task serving")
		}
	}
	for i := range s.Nodes {
		harness.Eventually(t, 60*time.Second, "all four tasks answer", answering(i, 4))
	}
	harness.Eventually(t, 30*time.Second, "the single task serves", serves("single", "1 of 1"))
	before := c.OnlyContainer("web")

	lossy := harness.OnLinux(t, needsDropRules)
	if lossy {
		for i := range s.Nodes {
			setDropRules(s, i, "numgen random mod 100 < 2 drop")
		}
	}
	s.CountAnswers(s.Addr(0)+":8080", 100)
	if err := c.Cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		awaitNextProbe(a, a.OnlyContainer("web"))
	}
	if err := c.Cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	for i, d := range s.Nodes {
		if lossy {
			setDropRules(s, i)
		}
		if log, err := os.ReadFile(d.Log.Name()); err != nil || strings.Contains(string(log), "machine does not answer") {
			t.Fatalf("node %d suspected a healthy machine (%v):\n%s", i, err, log)
		}
	}

	// Requests that time out before their first retransmission show how long a pool had the machine.
	load := s.StartLoad(8080, 500*time.Millisecond)
	s.Cut(3, true)
	cut := time.Now()
	for i := range 3 {
		harness.Eventually(t, 30*time.Second, "the lost machine gets no traffic", answering(i, 3))
	}
	load.Stop()
	load.Wg.Wait()
	for i, r := range load.Reports[:3] {
		if len(r.Failures) > 0 {
			t.Logf("node %d: last failure %v after the cut; %v", i, r.Failures[len(r.Failures)-1].At.Sub(cut), r)
		}
	}
	if !serves("single", "1 of 1")() {
		t.Error("a suspicion emptied a pool")
	}

	s.Cut(3, false)
	for i := range s.Nodes {
		harness.Eventually(t, 60*time.Second, "all four tasks answer again", answering(i, 4))
	}
	if after := c.OnlyContainer("web"); after.ID != before.ID {
		t.Errorf("the task was replaced: container %s, then %s", before.ID, after.ID)
	}
}

// A worker that reaches no manager follows updates through the other worker, also once it counts as Down.
func TestUpdateWithoutLinkToManager(t *testing.T) {
	harness.LinuxOnly(t, needsDropRules)
	harness.Parallel(t)
	s := harness.NewSite(t, 3)
	manager := s.Nodes[0]
	s.Join(1, "worker")
	s.Join(2, "worker")
	cutOff := harness.Node(t, s.Nodes[2])
	manager.CreateChecked("web", "--constraint", "node.id=="+harness.Node(t, s.Nodes[1]), "-p", "8080:80", "--update-order", "start-first")
	harness.Eventually(t, time.Minute, "the task answers through all nodes", func() bool {
		for i := range s.Nodes {
			if _, err := s.Fetch(s.Addr(i) + ":8080"); err != nil {
				return false
			}
		}
		return true
	})

	load := s.StartLoad(8080, harness.Patient)
	setDropRules(s, 0, "ip saddr "+s.Addr(2)+" drop")
	setDropRules(s, 2, "ip saddr "+s.Addr(0)+" drop")
	harness.Eventually(t, 2*time.Minute, "the worker is Down", func() bool {
		return manager.Docker("node", "inspect", "-f", "{{.Status.State}}", cutOff) == "down"
	})
	manager.ExpectSatl(0, "", "service update --force web")
	harness.Eventually(t, time.Minute, "the old task has ended", func() bool {
		return len(strings.Fields(s.Nodes[1].Docker("ps", "-q"))) == 1
	})
	if _, err := s.Fetch(s.Addr(2) + ":8080"); err != nil {
		t.Error(err)
	}
	if failed, _ := load.Finish(); len(failed) > 0 {
		t.Errorf("%d requests have failed; the first: %+v", len(failed), failed[0])
	}
}
