// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/test/e2e/internal/harness"
)

// needsDropRules is why the tests that call setDropRules run only on Linux.
const needsDropRules = "drops packets with nft(8)"

// setDropRules makes a node drop incoming packets that match the nft rules.
// Without rules it drops none.
func setDropRules(s *harness.Site, i int, rules ...string) {
	s.T.Helper()
	loadDropRules(s, i, "add table inet faults\ndelete table inet faults\n", rules)
}

// loadDropRules is setDropRules with the script that removes the earlier rules, in the same transaction.
func loadDropRules(s *harness.Site, i int, script string, rules []string) {
	s.T.Helper()
	if len(rules) > 0 {
		script += "table inet faults {\nchain in {\ntype filter hook input priority -300;\n" + strings.Join(rules, "\n") + "\n}\n}\n"
	}
	cmd := exec.Command("ip", "netns", "exec", s.NodeNS(i), "nft", "-f", "-")
	cmd.Stdin = strings.NewReader(script)
	if out, err := cmd.CombinedOutput(); err != nil {
		s.T.Fatalf("set the drop rules of node %d: %v: %s", i, err, out)
	}
}

// dropPacketsFrom makes node i drop all packets from other nodes.
func dropPacketsFrom(s *harness.Site, i int, to ...int) {
	s.T.Helper()
	var rules []string
	for _, j := range to {
		rules = append(rules, "ip saddr "+s.Addr(j)+" drop")
	}
	setDropRules(s, i, rules...)
}

// Of five managers the leader and one more are cut off from the other three.
// The majority continues, the minority only reads. The cluster also continues
// when the leader cannot hear one manager, and when a fifth of all packets is
// lost.
func TestPartition(t *testing.T) {
	harness.LinuxOnly(t, needsDropRules)
	harness.Parallel(t)
	s := harness.NewSite(t, 5)
	for i := 1; i < 5; i++ {
		s.Join(i, "manager")
	}
	old := s.Leader(-1)
	s.Nodes[old].CreateChecked("web", "--replicas", "5")
	harness.Eventually(t, 60*time.Second, "every node has a task", func() bool { return len(s.Nodes[old].Placement("web")) == 5 })
	minority, majority := []int{old, (old + 1) % 5}, []int{(old + 2) % 5, (old + 3) % 5, (old + 4) % 5}
	for _, i := range minority {
		harness.Eventually(t, 20*time.Second, "every manager knows all tasks", func() bool { return len(s.Nodes[i].Running("web")) == 5 })
	}
	held := map[int]container.InspectResponse{}
	for _, i := range minority {
		held[i] = s.Nodes[i].OnlyContainer("web")
	}

	parted := time.Now()
	for _, i := range minority {
		dropPacketsFrom(s, i, majority...)
	}
	for _, j := range majority {
		dropPacketsFrom(s, j, minority...)
	}
	var now int
	harness.Eventually(t, 30*time.Second, "the majority has a new leader", func() bool {
		for _, j := range majority {
			if s.Leads(j) {
				now = j
				return true
			}
		}
		return false
	})
	t.Logf("a new leader %v after the partition", time.Since(parted))
	s.Nodes[now].Docker("service", "create", "-d", "--name", "meanwhile", "--replicas", "0", "app:1", "/app")
	for _, i := range minority {
		awaitNoLeader(s.Nodes[i])
		checkReadOnly(s.Nodes[i], "web")
		awaitNextProbe(s.Nodes[i], held[i])
	}
	for i := range s.Nodes {
		setDropRules(s, i)
	}
	for i, d := range s.Nodes {
		harness.Eventually(t, 60*time.Second, fmt.Sprintf("node %d shows the service created during the partition", i), func() bool {
			out, _, err := d.Try("service", "ls", "--format", "{{.Name}}")
			return err == nil && strings.Contains(out, "meanwhile") && !strings.Contains(out, "no\n")
		})
	}

	// Now the leader cannot hear one manager; after that one packet in five is lost.
	now = s.Leader(-1)
	dropPacketsFrom(s, now, (now+1)%5)
	write := func(what string, through int, replicas int) {
		t.Helper()
		harness.Eventually(t, 60*time.Second, what, func() bool {
			_, _, err := s.Nodes[through].Try("service", "scale", "-d", fmt.Sprintf("meanwhile=%d", replicas))
			return err == nil
		})
	}
	write("a change through the leader, which cannot hear one manager", now, 1)
	write("a change through another manager", (now+2)%5, 2)
	for i := range s.Nodes {
		setDropRules(s, i, "ip saddr 10.77.0.0/24 numgen random mod 5 < 1 drop")
	}
	for i := range s.Nodes {
		write(fmt.Sprintf("a change through node %d", i), i, i)
	}
	for i := range s.Nodes {
		setDropRules(s, i)
	}
	for i, d := range s.Nodes {
		harness.Eventually(t, 60*time.Second, fmt.Sprintf("node %d shows the last change", i), func() bool {
			out, _, err := d.Try("service", "ls", "--format", "{{.Name}} {{.Replicas}}")
			return err == nil && strings.Contains(out, "meanwhile 4/4")
		})
	}
}
