// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// A backup tool stops the container of a database, copies its volume, and starts it.
func TestStoppedComposeContainer(t *testing.T) {
	harness.Parallel(t)
	file := strings.Replace(commandsProject, `ports: ["8080:80"]`, "", 1) // nothing listens, which a later up would report
	file = strings.Replace(file, "    environment: {NAME: db,", "    configs: [motd]\n    environment: {NAME: db,", 1)
	p := newUserProject(harness.NewSite(t, 1).Nodes[0], file)
	p.expect(0, "", "up")
	p.happened("db-start migrate web-start")
	awaitStatus := func(want string) {
		t.Helper()
		harness.Eventually(t, 30*time.Second, "the status "+want, func() bool {
			out, _ := p.Satl("status", "shop_db")
			return strings.Contains(out, want)
		})
	}
	stop := func() (container string) {
		t.Helper()
		container = p.Docker("ps", "-q", "--filter", "name=shop_db")
		p.Docker("stop", container)
		awaitStatus("its container was stopped")
		p.happened("db-stop")
		return container
	}

	container := stop()
	p.Kill()
	p.Start()
	awaitStatus("satl start shop_db.1")
	p.prints("web", "ps --services")
	p.Docker("container", "prune", "-f")
	p.Docker("start", container)
	awaitStatus("all tasks serve")
	p.happened("db-start")
	if tasks := p.Tasks("shop_db"); len(tasks) != 1 {
		t.Errorf("the service has had %d tasks, want 1", len(tasks))
	}
	if got := p.Docker("exec", container, "cat", "/motd"); got != "hello" {
		t.Errorf("its config is %q", got)
	}
	p.Docker("exec", p.OnlyContainer("shop_web").ID, "ping", "-c1", "tasks.shop_db")

	for _, command := range []string{"up db", "start db", "restart db", "run web true"} {
		container = stop()
		p.expect(0, "", command)
		p.happened("db-start")
		awaitStatus("all tasks serve")
		p.Refused("starts its containers itself", "start", container)
	}
	stop()
	p.expect(0, "", "stop db")
	p.expect(0, "", "start db")
	p.happened("db-start")
	stop()
	p.expect(0, "", "down -v")
}

const backedUpProject = `
x-app: &app {image: "app:1", command: [sleep, "1000"], init: true}
services:
  two: {<<: *app, deploy: {replicas: 2, restart_policy: {delay: 1ms}}}
  global: {<<: *app, deploy: {mode: global, restart_policy: {delay: 1ms}}}
  first: {<<: *app, deploy: {update_config: {order: start-first}, restart_policy: {delay: 1ms}}}
`

// Each service of a Compose project keeps a stopped container. Those of a stack replace it.
func TestStoppedContainerOfEachMode(t *testing.T) {
	harness.Parallel(t)
	p := newUserProject(harness.NewSite(t, 1).Nodes[0], backedUpProject)
	p.expect(0, "", "-p shop up --pull never")
	p.ExpectSatl(0, "", "stack deploy --detach=false --resolve-image never -c "+p.path("compose.yaml")+" swarm")
	stop := func(service string) string {
		container := strings.Fields(p.Docker("ps", "-q", "--filter", "name="+service))[0]
		p.Docker("stop", container)
		return container
	}
	for name, replicas := range map[string]int{"two": 2, "global": 1, "first": 1} {
		held, replaced := stop("shop_"+name), stop("swarm_"+name)
		harness.Eventually(t, 30*time.Second, "a successor in the stack", func() bool { return len(p.Tasks("swarm_"+name)) > replicas })
		p.Refused("starts its containers itself", "start", replaced)
		p.Docker("start", held)
		if tasks := p.Tasks("shop_" + name); len(tasks) != replicas {
			t.Errorf("shop_%s has had %d tasks, want %d", name, len(tasks), replicas)
		}
	}
}
