// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// The firewall of one of three nodes drops the packets of overlay networks, while its control port works.
func TestBrokenDataPath(t *testing.T) {
	harness.LinuxOnly(t, needsDropRules)
	harness.Parallel(t)
	s := harness.NewSite(t, 0)
	a, _, c := s.AddNode("--node-name", "a"), s.AddNode("--node-name", "b"), s.AddNode("--node-name", "c")
	s.Join(1, "worker")
	s.Join(2, "worker")
	a.Docker("network", "create", "-d", "overlay", "--opt", "encrypted", "secret")
	a.CreateChecked("web", "--mode", "global", "-p", "8080:80")
	a.CreateChecked("vault", "--mode", "global", "-p", "8081:80", "--network", "secret")
	// reaches waits until the port of each node leads to a number of tasks.
	reaches := func(port string, tasks ...int) {
		t.Helper()
		for i, want := range tasks {
			harness.Eventually(t, time.Minute, "port "+port+" of "+s.Addr(i)+" leads to the tasks that can answer", func() bool {
				seen := make(map[string]bool)
				for range 6 {
					body, err := s.Fetch(s.Addr(i) + ":" + port)
					if seen[body] = true; err != nil {
						return false
					}
				}
				return len(seen) == want
			})
		}
	}
	// reports waits until the status has only one problem.
	reports := func(want string) {
		t.Helper()
		harness.Eventually(t, time.Minute, "the status says: "+want, func() bool {
			out, code := a.Satl("status")
			return code == 1 && strings.Contains(out, want) && strings.Count(out, " between node ") == 1
		})
	}
	reaches("8080", 3, 3, 3)
	reaches("8081", 3, 3, 3)

	strict := []string{"ip protocol icmp drop", `iifname != { "lo", "eth0" } ct state != established drop`} // which breaks nothing
	setDropRules(s, 2, append(strict, "udp dport 4790-4792 drop")...)
	reports("encrypted networks carry no packets between node c and a, b, although satld answers: allow UDP ports 4790 to 4792")
	reaches("8081", 2, 2, 1)
	reaches("8080", 3, 3, 3)

	setDropRules(s, 2, append(strict, "udp dport 4789 drop")...)
	cut := time.Now()
	reports("overlay networks carry no packets between node c and a, b, although satld answers: allow UDP port 4789")
	t.Logf("reported after %v", time.Since(cut))
	reaches("8080", 2, 2, 1)
	const warning = "overlay networks carry no packets between this node and 10.77.0.1, 10.77.0.2"
	harness.Eventually(t, time.Minute, "docker info warns", func() bool {
		return strings.Contains(c.Docker("info", "--format", "{{.Warnings}}"), warning)
	})
	doctor := c.InNamespace(slices.Concat([]string{c.Program(), "doctor"}, c.Flags())...)
	if out, err := exec.Command(doctor[0], doctor[1:]...).CombinedOutput(); err == nil || !strings.Contains(string(out), warning) {
		t.Errorf("satld doctor: %v\n%s", err, out)
	}

	setDropRules(s, 2, "udp dport 4789 meta length > 1400 drop")
	reports("overlay networks lose large packets (1450 bytes) between node c and a, b")
	reaches("8080", 2, 2, 1)

	setDropRules(s, 2)
	reaches("8080", 3, 3, 3)
	harness.Eventually(t, time.Minute, "the status has no problem", func() bool { _, code := a.Satl("status"); return code == 0 })
}

// A node checks the path to one of the previous release.
func testDataPathWithRelease(t *testing.T, release string) {
	harness.LinuxOnly(t, needsDropRules)
	s := harness.NewSite(t, 1)
	s.Programs = release
	manager := s.Nodes[0]
	s.AddNode()
	s.Join(1, "worker")
	manager.Docker("service", "create", "-d", "--name", "web", "--mode", "global", "-p", "8080:80", "app:1", "/app")
	reaches := func(tasks int) {
		t.Helper()
		harness.Eventually(t, time.Minute, fmt.Sprint("the manager's port leads to ", tasks, " tasks"), func() bool {
			seen := s.CountAnswers(s.Addr(0)+":8080", 4)
			return len(seen) == tasks && !strings.Contains(fmt.Sprint(seen), "error")
		})
	}
	reaches(2)
	setDropRules(s, 1, "udp dport 4789 drop")
	harness.Eventually(t, time.Minute, "the status names the path", func() bool {
		out, _ := manager.Satl("status")
		return strings.Contains(out, "overlay networks carry no packets")
	})
	reaches(1)
	setDropRules(s, 1)
	reaches(2) // so the release's node answers the probes
}
