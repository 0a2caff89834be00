// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"satld/test/e2e/internal/harness"
)

// In composeProject, each service fails if it starts too early.
const composeProject = `name: shop
services:
  db:
    image: app:1
    entrypoint: [sh, -c, "echo db is up; exec /app"]
    healthcheck: {test: "echo >>/data/probes; test $$(wc -l </data/probes) -gt 5", interval: 300ms, retries: 100}
    volumes: ["./data:/data"]
  migrate:
    image: app:1
    entrypoint: [sh, -ec, "test $$(wc -l </data/probes) -gt 5; until test $$(wc -l </data/probes) -gt 15; do usleep 50000; done; touch /data/done; exit $CODE"]
    depends_on: {db: {condition: service_healthy}}
    volumes: ["./data:/data"]
  web:
    image: app:1
    entrypoint: [sh, -ec, "test -e /data/done; echo web is up; exec /app"]
    restart: "no"
    depends_on: {migrate: {condition: service_completed_successfully}}
    volumes: ["./data:/data"]
    environment: {PASSWORD: "${PW}"}
    mem_limit: 64m
    tmpfs: ["/scratch:size=1m,mode=1770"]
    group_add: ["77"]
    dns_opt: ["attempts:4"]
    secrets: [pw]
    configs: [motd]
  tool: {image: "app:1", entrypoint: [/app], profiles: [debug]}
secrets: {pw: {environment: PW}}
configs: {motd: {content: " hello"}}
`

func TestSatlCompose(t *testing.T) {
	harness.Parallel(t)
	d := harness.NewSite(t, 1).Nodes[0]
	file, env := filepath.Join(d.Dir, "compose.yaml"), filepath.Join(d.Dir, ".env")
	project, hasLimits := composeProject, harness.OnLinux(t, "a node that is a jail may not set limits")
	if !hasLimits {
		project = strings.Replace(project, "mem_limit: 64m", "", 1)
	}
	harness.WriteFile(t, file, project)
	compose := func(code int, want string, args ...string) string {
		t.Helper()
		out, got := d.Satl(append([]string{"compose", "-f", file}, args...)...)
		if got != code || !strings.Contains(out, want) {
			t.Fatalf("compose %s: exit code %d, want %d and %q\n%s", args, got, code, want, out)
		}
		return out
	}
	harness.WriteFile(t, env, "PW=secret\nCODE=3\n")
	compose(1, "exit code 3", "up", "-d")
	if compose(1, "exit code 3", "up", "-d"); len(d.Tasks("shop_migrate")) != 2 {
		t.Errorf("a repeated deploy has not run the failed migration once more: %+v", d.Tasks("shop_migrate"))
	}
	compose(0, "no deployed service web", "logs", "web")

	harness.WriteFile(t, env, "PW=secret\nCODE=0\n")
	compose(0, "", "up")
	compose(7, "secret\nsecret hello1770\n0 77\nattempts:4", "exec", "-T", "--index", "1", "web", "sh", "-c",
		"echo $PASSWORD; cat /run/secrets/pw /motd; stat -c %a /scratch; id -G; grep -o attempts:4 /etc/resolv.conf; exit 7")
	compose(1, "shop_web.2 has no running container", "exec", "--index", "2", "web", "true")
	compose(1, "shop_web.2 has no running container", "exec", "web.2", "true")
	compose(127, "The image has no zsh: use sh", "exec", "web.1", "zsh")
	if out := compose(127, "not found", "exec", "shop_web.1", "sh", "-c", "zsh"); strings.Contains(out, "The image") {
		t.Errorf("a shell that has run gets advice: %s", out)
	}
	d.ExpectSatl(127, "The image has no zsh", "exec "+d.Tasks("shop_web")[0].Status.ContainerStatus.ContainerID+" zsh")
	compose(0, "| web is up", "logs", "web.1")
	compose(1, "no container of web.2", "logs", "web.2")
	compose(0, "shop_web.1", "ps", "web.1")
	compose(0, "", "cp", "web.1:/motd", t.TempDir())
	if out := compose(0, "| db is up", "logs"); !strings.Contains(out, "| web is up") {
		t.Errorf("logs lack web: %s", out)
	}
	if out := compose(0, "", "logs", "--no-log-prefix", "-n", "100", "web"); !strings.HasPrefix(out, "web is up") {
		t.Errorf("logs of web: %s", out)
	}
	before := d.Service("shop_web").Spec.TaskTemplate
	if hasLimits && before.Resources.Limits.MemoryBytes != 64<<20 {
		t.Errorf("memory limit %d", before.Resources.Limits.MemoryBytes)
	}

	compose(0, "Creating service shop_tool", "--profile", "debug", "up", "-d")
	d.Docker("service", "create", "-d", "--name", "shop_old", "--label", "com.docker.stack.namespace=shop", "app:1", "/app")
	if out := compose(0, "Removing service shop_old", "up", "-d", "--remove-orphans"); strings.Contains(out, "shop_tool") {
		t.Errorf("the service of an inactive profile was changed: %s", out)
	}
	if after := d.Service("shop_web").Spec.TaskTemplate; !reflect.DeepEqual(before, after) {
		t.Errorf("the same file made another spec: %+v, then %+v", before.ContainerSpec, after.ContainerSpec)
	}

	// An earlier completion does not count for a changed service.
	harness.WriteFile(t, env, "PW=secret\nCODE=4\n")
	compose(1, "exit code 4", "up", "-d")
	compose(0, "", "--profile", "debug", "down")
	if left := d.Docker("ps", "-q"); left != "" {
		t.Errorf("containers still run after down: %s", left)
	}
}
