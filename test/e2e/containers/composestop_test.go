// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"slices"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// Each start of these services adds a line to a file outside any volume.
const countingProject = `name: shop
x-app: &app
  image: app:1
  pull_policy: never
  init: true
  command: [sh, -c, "echo start >>/starts; echo run-$$(grep -c start /starts)-of-${VERSION:-1}; exec sleep 1000"]
  healthcheck: {test: "test -e /starts", interval: 200ms, retries: 100}
services:
  db: {<<: *app, volumes: ["rows:/rows"], deploy: {update_config: {monitor: 100ms}}}
  web: {<<: *app, depends_on: {db: {condition: service_healthy}}, deploy: {update_config: {monitor: 100ms}}}
  agent: {<<: *app, deploy: {mode: global, update_config: {monitor: 100ms}}}
volumes: {rows: {}}
`

func TestComposeStopKeepsContainers(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	s.Join(1, "worker")
	p := newUserProject(s.Nodes[0], countingProject)
	running := func() (ids []string) {
		for _, node := range s.Nodes {
			ids = append(ids, strings.Fields(node.Docker("ps", "-q"))...)
		}
		slices.Sort(ids)
		return ids
	}
	p.expect(0, "", "up --scale web=2")
	first := running()
	expectRuns := func(want string) {
		t.Helper()
		if now := running(); len(now) != 5 || !slices.Equal(now, first) {
			t.Fatalf("containers %v run, want %v", now, first)
		}
		for _, node := range s.Nodes {
			for id := range strings.FieldsSeq(node.Docker("ps", "-q")) {
				if got := node.Docker("exec", id, "grep", "-c", "start", "/starts"); got != want {
					t.Errorf("container %s has counted %s starts, want %s", id, got, want)
				}
			}
		}
	}
	expectStopped := func() {
		t.Helper()
		if now := running(); len(now) > 0 {
			t.Fatalf("containers %v run", now)
		}
		p.prints("", "ps --services")
		p.prints("agent db web", "ps --services --status exited")
		p.ExpectSatl(0, "stopped", "status shop")
		if got := strings.Fields(p.Docker("service", "ls", "--format", "{{.Replicas}}")); !slices.Equal(got, []string{"0/0", "0/0", "0/0"}) {
			t.Errorf("the services count %v replicas", got)
		}
	}

	p.expect(0, "", "stop")
	expectStopped()
	p.prints("run-1-of-1 run-1-of-1", "logs --no-log-prefix web")
	p.expect(0, "", "start")
	expectRuns("2")
	if pid := p.Running("shop_db")[0].Status.ContainerStatus.PID; pid == 0 || !harness.ProcessAlive(pid) {
		t.Errorf("the task has the PID %d", pid)
	}

	p.expect(0, "", "kill")
	p.Kill()
	p.Start()
	s.PowerOff(1)
	s.Cut(1, false)
	s.Nodes[1].Start()
	harness.Eventually(t, time.Minute, "both nodes are ready", func() bool {
		out, _ := p.Satl("node", "ls", "--format", "{{.Status}}")
		return strings.Count(out, "Ready") == 2
	})
	expectStopped()
	p.expect(0, "", "up --scale web=2")
	expectRuns("3")
	p.prints("run-1-of-1 run-2-of-1 run-3-of-1", "logs --no-log-prefix db")

	// The old version does not start again before a change replaces it.
	p.expect(0, "", "stop db")
	p.write(".env", "VERSION=2\n")
	p.expect(0, "", "up db")
	if out, _ := p.Satl("service", "logs", "shop_db"); !strings.Contains(out, "run-1-of-2") || strings.Contains(out, "run-4") {
		t.Errorf("the changed service has printed:\n%s", out)
	}
	p.expect(0, "", "stop")
	p.expect(0, "", "down -v")
}
