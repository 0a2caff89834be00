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

	for _, command := range []string{"up", "start db", "run web true"} {
		container = stop()
		p.expect(0, "", command)
		p.happened("db-start")
		awaitStatus("all tasks serve")
		p.Refused("starts its containers itself", "start", container)
	}
	stop()
	p.expect(0, "", "down -v")
}
