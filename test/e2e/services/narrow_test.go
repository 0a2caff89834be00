// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/charmbracelet/x/ansi"

	"satld/test/e2e/internal/harness"
)

const wideProject = `name: online-bookshop
x-quick: &quick {update_config: {monitor: 100ms}}
services:
  web:
    build: .
    image: registry.example.com/a-long-team-name/storefront:2030.01.02
    pull_policy: never
    command: [sh, -c, "echo started $$SLOT; exec /app"]
    stop_grace_period: 1s
    environment: {SLOT: "{{.Task.Slot}}", FIRST_SETTING: one}
    healthcheck: {test: ["CMD", "true"], interval: 1s}
    ports: ["30080:80", "30081:80"]
    volumes: ["uploaded-pictures:/data"]
    deploy: {<<: *quick, replicas: 2}
  migrate: {image: "app:1", command: [echo, migrated], deploy: {mode: replicated-job}}
volumes: {uploaded-pictures: }
`

func TestEverydayCommandsOnANarrowTerminal(t *testing.T) {
	harness.Parallel(t)
	d := harness.NewSite(t, 1).Nodes[0]
	file := filepath.Join(d.Dir, "compose.yaml")
	harness.WriteFile(t, filepath.Join(d.Dir, "Dockerfile"), "FROM app:1\n")
	run := func(line string) string {
		screen := d.SatlOnTerminal(strings.Fields(line)...)
		screen.Wait()
		return strings.ReplaceAll(ansi.Strip(screen.Raw()), "\r", "")
	}

	const up, hint = "compose up --resolve-image never", "Using the earlier build of web: after a change of its code, add --build"
	harness.WriteFile(t, file, wideProject)
	if out := run(up); strings.Contains(out, hint) || !strings.Contains(out, "FINISHED") {
		t.Fatalf("the first deploy:\n%s", out)
	}
	harness.WriteFile(t, file, strings.Replace(wideProject, "FIRST_SETTING", "ANOTHER_SETTING", 1))
	for flag, hints := range map[string]bool{"": true, " --build": false, " --no-build": false} {
		if out := run(up + flag); strings.Contains(out, hint) != hints {
			t.Errorf("satl %s%s:\n%s", up, flag, out)
		}
	}
	if out := run(up + " --detach --force-recreate"); !strings.Contains(out, "satl status online-bookshop") {
		t.Errorf("a detached deploy does not say where its result is:\n%s", out)
	}
	if out, code := d.Satl("compose", "-f", file, "up", "--resolve-image", "never"); code != 0 || strings.Contains(out, hint) {
		t.Errorf("a deploy in a pipe:\n%s", out)
	}

	for line, want := range map[string]string{
		"ps":                             `online-bookshop_web\.1\.\w{25}$`,
		"health web":                     `^online-bookshop_web\.2 .* yes$`,
		"health explain web":             `^Probe `,
		"service ls":                     `^online-bookshop_web .*2/2(?s:.*)30081->80`,
		"stack services online-bookshop": `^online-bookshop_migrate `,
		"stack versions online-bookshop": `ANOTHER_SETTING`,
		"compose versions":               `ANOTHER_SETTING`,
		"service versions web":           `ANOTHER_SETTING`,
		"incidents":                      `online-bookshop`,
		"apps":                           `^online-bookshop +yes`,
		"node ls":                        `^\w+ \* .* Leader`,
		"node ps":                        `online-bookshop_web\.2`,
		"compose ls":                     `^online-bookshop `,
		"compose images":                 `^online-bookshop_web\.1 `,
		"compose top":                    `^web +2 `,
		"images":                         `^registry\.example\.com/a-long-team-name/storefront +2030\.01\.02`,
		"volume ls":                      `^online-bookshop_uploaded-pictures `,
		"network ls":                     `online-bookshop_default`,
		"history app:1":                  `SIZE`,
		"context ls":                     `^default \*`,
		"compose logs web.2":             `\A(web\.2 \(stopped \w{6}\) \| .*\n)+(web\.2 \| .*\n)+\z`,
		"compose logs migrate":           `^migrate \(completed \w{6}\) \| migrated$`,
	} {
		out := run(line)
		if !regexp.MustCompile("(?m)"+want).MatchString(out) || regexp.MustCompile(`.{80}`).MatchString(out) {
			t.Errorf("satl %s is too wide, or does not match %s:\n%s", line, want, out)
		}
	}

	if out := run("compose restart web.1"); strings.Contains(out, "WARNING") || !strings.Contains(out, "so name web") {
		t.Errorf("the restart of a replica:\n%s", out)
	}
	for _, line := range []string{
		"compose up wbe", "compose ps wbe", "compose logs wbe", "compose restart wbe", "compose stop wbe", "compose start wbe", "compose down wbe",
		"compose exec wbe sh", "compose run wbe", "compose build wbe", "status wbe", "incidents wbe", "health wbe", "health explain wbe", "health try wbe",
		"service logs wbe", "service ps wbe", "service inspect wbe", "service scale wbe=2", "service update wbe", "service rollback wbe",
		"status web wbe", "unready wbe.1", "notify mute 1h wbe", "service run wbe", "service promote wbe", "service rm wbe",
	} {
		if out := run(line); !regexp.MustCompile(`migrate,\sweb`).MatchString(out) { // the line may be wrapped there
			t.Errorf("satl %s does not list the services:\n%s", line, out)
		}
	}
}
