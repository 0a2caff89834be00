// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: the shim owns a table of nftables, which outlasts a flush.

package traffic

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// The shim forwards one port, and holds the rules of another one while satld is away. It is stopped, and later killed.
func TestPortsBesideFaultyShim(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 1)
	d := s.Nodes[0]
	d.Docker("service", "create", "-q", "-d", "--name", "forwarded", "--replicas", "2", "-p", "8080:80", "--label", "satl.publish.proxy_protocol=v2",
		"--stop-signal", "KILL", "app:1", "/app", "-addr", ":81", "-proxied", ":80")
	d.CreateChecked("redirected", "-p", "8081:80")
	forwarded, redirected := s.Addr(0)+":8080", s.Addr(0)+":8081"
	reaches := func(what, addr string, tasks int) {
		t.Helper()
		harness.Eventually(t, time.Minute, what, func() bool {
			seen := make(map[string]bool)
			for range 4 {
				body, err := s.Fetch(addr)
				if seen[body] = true; err != nil {
					return false
				}
			}
			return len(seen) == tasks
		})
	}
	served := func(when string) {
		t.Helper()
		for _, addr := range []string{forwarded, redirected} {
			if _, err := s.Fetch(addr); err != nil {
				t.Errorf("%s, %s: %v", when, addr, err)
			}
		}
	}
	shims := func() []int { return harness.ProcessesOf("shim\x00--state-dir\x00" + d.State) }
	// survivesAbsence waits until the shim has all that it needs.
	survivesAbsence := func(what string) {
		t.Helper()
		// While satld is stopped it cannot hand the port over, and a request waits for its whole timeout.
		harness.Eventually(t, time.Minute, what+": it has the port", func() bool {
			holders := onNode(d, "ss", "-Hltnp", "sport = :8080")
			return slices.ContainsFunc(shims(), func(pid int) bool { return strings.Contains(holders, fmt.Sprintf("pid=%d,", pid)) })
		})
		harness.Eventually(t, time.Minute, what, func() bool {
			harness.Signal(t, d.Cmd.Process.Pid, syscall.SIGSTOP)
			defer harness.Signal(t, d.Cmd.Process.Pid, syscall.SIGCONT)
			_, err := s.Fetch(forwarded)
			return err == nil
		})
		d.Kill()
		onNode(d, "nft", "flush", "ruleset")
		served(what + ", after a flush without satld")
		d.Start()
		served(what + ", after the restart")
	}
	reaches("both tasks answer", forwarded, 2)
	reaches("the other service answers", redirected, 1)
	survivesAbsence("the first shim serves")

	stopped := shims()[0]
	harness.Signal(t, stopped, syscall.SIGSTOP)
	t.Cleanup(func() { _ = syscall.Kill(stopped, syscall.SIGCONT) }) // fails if the test has come to its end
	harness.Eventually(t, time.Minute, "satld takes over", func() bool { return strings.Contains(d.FullLog(), "shim does not forward") })
	served("while the shim is stopped")
	d.ExpectSatl(0, "forwarded.1", "unready forwarded.1")
	reaches("a withdrawal needs no shim", forwarded, 1)
	harness.Signal(t, stopped, syscall.SIGCONT)
	served("after the shim has continued")
	d.ExpectSatl(0, "forwarded.1", "ready forwarded.1")
	reaches("the task returns", forwarded, 2)

	harness.Signal(t, stopped, syscall.SIGKILL)
	harness.Eventually(t, time.Minute, "the shim ends", func() bool { return !harness.ProcessAlive(stopped) })
	served("after the shim was killed")
	survivesAbsence("the next shim serves")
}
