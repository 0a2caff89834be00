// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

// A machine that loses its link leaves the pools of the other nodes without their polls, but
// keeps the traffic that no other task can take. Lost packets and a stalled daemon remove no node.
func TestLostLink(t *testing.T) {
	t.Parallel()
	s := newSite(t, 4, "--node-health-interval", "1h") // two nodes watch the lost one, and alert the third
	a, c := s.nodes[0], s.nodes[3]
	s.join(1, "worker")
	s.join(2, "worker")
	s.join(3, "worker")
	a.docker("swarm", "update", "--dispatcher-heartbeat", "10m") // so that no node is Down
	a.createChecked("web", "--mode", "global", "-p", "8080:80")
	a.createChecked("single", "--constraint", "node.id=="+node(t, c), "-p", "8081:80")
	answering := func(i, tasks int) func() bool {
		return func() bool {
			seen := s.countAnswers(s.addr(i)+":8080", 2*tasks)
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
			out, _ := a.satl("health", service)
			return strings.Contains(out, count+" tasks serving") || strings.Contains(out, count+" task serving")
		}
	}
	for i := range s.nodes {
		eventually(t, 60*time.Second, "all four tasks answer", answering(i, 4))
	}
	eventually(t, 30*time.Second, "the single task serves", serves("single", "1 of 1"))
	before := c.onlyContainer("web")

	for i := range s.nodes {
		s.setDropRules(i, "numgen random mod 100 < 2 drop")
	}
	s.countAnswers(s.addr(0)+":8080", 100)
	if err := c.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		a.awaitNextProbe(a.onlyContainer("web"))
	}
	if err := c.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	for i, d := range s.nodes {
		s.setDropRules(i)
		if log, err := os.ReadFile(d.log.Name()); err != nil || strings.Contains(string(log), "machine does not answer") {
			t.Fatalf("node %d suspected a healthy machine (%v):\n%s", i, err, log)
		}
	}

	// Requests that time out before their first retransmission show how long a pool had the machine.
	load := s.startLoad(8080, 500*time.Millisecond)
	s.cut(3, true)
	cut := time.Now()
	for i := range 3 {
		eventually(t, 30*time.Second, "the lost machine gets no traffic", answering(i, 3))
	}
	load.stop()
	load.wg.Wait()
	for i, r := range load.reports[:3] {
		if len(r.Failures) > 0 {
			t.Logf("node %d: last failure %v after the cut; %v", i, r.Failures[len(r.Failures)-1].At.Sub(cut), r)
		}
	}
	if !serves("single", "1 of 1")() {
		t.Error("a suspicion emptied a pool")
	}

	s.cut(3, false)
	for i := range s.nodes {
		eventually(t, 60*time.Second, "all four tasks answer again", answering(i, 4))
	}
	if after := c.onlyContainer("web"); after.ID != before.ID {
		t.Errorf("the task was replaced: container %s, then %s", before.ID, after.ID)
	}
}
