// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// defaultsProject is a Compose file with one service, web, which sets nothing about updates.
type defaultsProject struct {
	*harness.Daemon
	file string
}

func newDefaultsProject(t *testing.T) defaultsProject {
	harness.Parallel(t)
	return defaultsProject{harness.Loaded(t), filepath.Join(t.TempDir(), "compose.yaml")}
}

// up deploys web with these keys, and returns the output.
func (p defaultsProject) up(keys string, flags ...string) string {
	p.T.Helper()
	harness.WriteFile(p.T, p.file, "services: {web: {"+keys+"}}")
	out, code := p.Satl(append([]string{"compose", "-p", "hello", "-f", p.file, "up", "--resolve-image", "never"}, flags...)...)
	if code != 0 {
		p.T.Fatalf("up exits with %d:\n%s", code, out)
	}
	return out
}

func TestSingleReplicaServesThroughReleases(t *testing.T) {
	p := newDefaultsProject(t)
	port := p.Port(0)
	site := fmt.Sprintf(`ports: ["%d:80"], labels: {satl.health.http: /health}, `, port)
	servesUntil := func(state string) {
		t.Helper()
		harness.Eventually(t, 3*time.Minute, "the update is "+state, func() bool {
			if _, err := harness.Fetch(fmt.Sprintf("http://127.0.0.1:%d/", port)); err != nil {
				t.Fatal(err)
			}
			update := p.Service("hello_web").UpdateStatus
			return update != nil && string(update.State) == state
		})
	}
	p.up(site + `image: "app:1", command: /app`)
	p.up(site+`image: "app:2", command: /app -delay 2s`, "-d")
	servesUntil("completed")
	good := p.ContainersBySlot("hello_web", 1)[1]

	p.up(site+`image: "app:2", command: "false"`, "-d")
	servesUntil("rollback_completed")
	if now := p.ContainersBySlot("hello_web", 1)[1]; now != good {
		t.Errorf("%s serves instead of %s", now, good)
	}
}

// Its start takes many times as long as its retries, as when a database replays its log.
func TestSlowDatabaseIsNotKilled(t *testing.T) {
	p := newDefaultsProject(t)
	p.up(`image: "app:1", command: /app -delay 12s, volumes: [/data], ` +
		`healthcheck: {test: "/app -probe http://127.0.0.1/health", interval: 1s, timeout: 10s, retries: 2}`)
	if tasks := p.Tasks("hello_web"); len(tasks) != 1 {
		t.Errorf("it has needed %d tasks: %+v", len(tasks), tasks)
	}
}

func TestExistingProjectTakesTheDefaultsOnce(t *testing.T) {
	const notice, probed = "now has satld's defaults", `command: /app, labels: {satl.health.tcp: "80"}, deploy: {update_config: {monitor: 1s}}, `
	p := newDefaultsProject(t)
	p.ExpectSatl(0, "", "swarm update --preset none")
	p.up(probed + `image: "app:1"`)
	first := p.Service("hello_web")
	p.ExpectSatl(0, "", "swarm update --preset=") // as after the upgrade

	if out := p.up(probed + `image: "app:1"`); strings.Contains(out, notice) || p.Service("hello_web").Version != first.Version {
		t.Errorf("an unchanged file changes the service:\n%s", out)
	}
	if out := p.up(probed + `image: "app:2"`); strings.Count(out, notice) != 1 || !strings.Contains(out, `satl.preset: "none"`) {
		t.Errorf("a new image:\n%s", out)
	}
	if u := p.EffectiveSpec("hello_web").UpdateConfig; u.FailureAction != "rollback" {
		t.Errorf("its settings for updates are %+v", u)
	}
	if out := p.up(probed + `image: "app:1"`); strings.Contains(out, notice) {
		t.Errorf("a further image:\n%s", out)
	}
}
