// SPDX-License-Identifier: BSD-2-Clause

package taskview

import (
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/cmd/satl/internal/statuspage"
)

var now = time.Date(2030, 1, 2, 3, 0, 0, 0, time.UTC)

func task(id, service string, slot int, desired, state swarm.TaskState, ago time.Duration, problem string) swarm.Task {
	t := swarm.Task{ID: id + strings.Repeat("x", 23), ServiceID: service, Slot: slot, NodeID: "n1", DesiredState: desired}
	t.CreatedAt, t.Status = now.Add(-ago), swarm.TaskStatus{State: state, Timestamp: now.Add(-ago), Err: problem}
	t.Spec.ContainerSpec = &swarm.ContainerSpec{Image: "registry.example.com/team/" + service + ":1.2@sha256:00"}
	return t
}

func shop(nodes map[string]string) View {
	var services []swarm.Service
	for _, name := range []string{"web", "migrate", "idle", "worker"} {
		s := swarm.Service{ID: name}
		s.Spec.Name = name
		services = append(services, s)
	}
	services[0].Endpoint.Ports = []swarm.PortConfig{{PublishedPort: 8080, TargetPort: 80}, {PublishedPort: 8443, TargetPort: 443}}
	const running, shutdown, failed = swarm.TaskStateRunning, swarm.TaskStateShutdown, swarm.TaskStateFailed
	v := View{name: FullName, nodes: nodes, now: now}
	v.divide(services, []swarm.Task{
		task("a1", "web", 1, shutdown, shutdown, 5*time.Hour, ""),
		task("a2", "web", 1, shutdown, failed, 4*time.Hour, "task: non-zero exit (1)"),
		task("a3", "web", 1, running, running, 3*time.Hour, ""),
		task("b1", "web", 2, shutdown, shutdown, 6*time.Hour, ""),
		task("b2", "web", 2, shutdown, failed, 5*time.Minute, "unhealthy: 3 probes in a row have failed: \x1b[31mGET /health"),
		task("b3", "web", 2, running, swarm.TaskStateStarting, 3*time.Minute, "withdrawn: unhealthy"),
		task("c1", "migrate", 1, shutdown, swarm.TaskStateComplete, 9*time.Hour, ""),
		task("c2", "migrate", 1, shutdown, swarm.TaskStateComplete, 3*time.Hour, ""),
		task("d1", "worker", 1, shutdown, failed, time.Hour, "task: non-zero exit (2)"),
		task("d2", "worker", 1, swarm.TaskStateReady, swarm.TaskStatePending, 30*time.Minute, "no suitable node"),
	})
	return v
}

func TestTable(t *testing.T) {
	const want = `
ID            NAME       IMAGE        STATE             PORTS
              idle                    no tasks
c2xxxxxxxxxx  migrate.1  migrate:1.2  completed 3h ago
a3xxxxxxxxxx  web.1      web:1.2      running 3h        8080->80, 8443->443
b3xxxxxxxxxx  web.2      web:1.2      withdrawn 3m      8080->80, 8443->443
  unhealthy
d2xxxxxxxxxx  worker.1   worker:1.2   waiting 30m
  no suitable node

Earlier tasks ('satl status' has causes, 'satl service logs ID' has output):
b2xxxxxxxxxx  web.2     failed 5m ago
  unhealthy: 3 probes in a row have failed: \x1b[31mGET /health
d1xxxxxxxxxx  worker.1  failed 60m ago  task: non-zero exit (2)
a2xxxxxxxxxx  web.1     failed 4h ago   task: non-zero exit (1)
a1xxxxxxxxxx  web.1     stopped 5h ago
b1xxxxxxxxxx  web.2     stopped 6h ago
... and 1 more, which --no-trunc lists
`
	if got := shop(map[string]string{"n1": "node1"}).page(statuspage.Screen{Width: 79}).String(); got != want[1:] {
		t.Errorf("got\n%s", got)
	}
}

func TestTableFitsAndKeepsThePorts(t *testing.T) {
	v := shop(map[string]string{"n1": "frankfurt-1", "n2": "frankfurt-2"})
	for width := 62; width < 160; width++ {
		p := v.page(statuspage.Screen{Width: width})
		for _, line := range p.Lines {
			if len(line) > width {
				t.Fatalf("%d columns:\n%s", width, p)
			}
		}
		if text := p.String(); !strings.Contains(text, "8443->443") || !strings.Contains(text, "frankfurt-1") {
			t.Fatalf("%d columns:\n%s", width, p)
		}
	}
}

func TestJustCrashed(t *testing.T) {
	v := shop(nil)
	var got []string
	for _, past := range v.Past {
		if v.justCrashed(past) {
			got = append(got, past.ID[:2])
		}
	}
	if want := "b2 d1"; strings.Join(got, " ") != want {
		t.Errorf("got %q, want %s", got, want)
	}
}
