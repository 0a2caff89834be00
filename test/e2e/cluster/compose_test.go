// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"satld/test/e2e/internal/harness"
)

const longService = "a-service.with-a-dot-and-a-name-that-is-too-long-with-a-prefix"

const builtProject = `name: shop
x-docs: {ports: {80: web}}
x-app: &app {image: "app:1", pull_policy: never, entrypoint: [/app], stop_grace_period: 1s}
x-quick: &quick {update_config: {monitor: 100ms}}
services:
  web:
    build: {context: ., args: {VERSION: $VERSION}, secrets: [token]}
    entrypoint: [/app]
    stop_grace_period: 1s
    environment: {EDIT: $VERSION}
    depends_on: {` + longService + `: {condition: service_healthy}, migrate: {condition: service_completed_successfully}}
    deploy: {<<: *quick, placement: {constraints: [node.role==worker]}}
  ` + longService + `: {<<: *app, volumes: ["data:/data"], deploy: {<<: *quick, replicas: 2}}
  agent: {<<: *app, volumes: ["state:/state", "kept:/kept"], deploy: {<<: *quick, mode: global}}
  migrate: {<<: *app, entrypoint: ["true"]}
  backup: {<<: *app, entrypoint: ["true"], deploy: {mode: replicated-job, labels: {satl.schedule: "@every 24h"}}}
volumes: {data: {name: "data-{{.Task.Slot}}"}, state: , kept: {external: true}}
secrets: {token: {environment: VERSION}}
`

const bridgedStack = `services:
  old:
    image: app:1
    entrypoint: [sleep, "1000"]
    stop_grace_period: 1s
    networks: [old]
    deploy: {mode: global, update_config: {monitor: 100ms}}
networks: {old: {driver: bridge}}
`

func TestComposeCommands(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	s.Join(1, "worker")
	manager, worker, dir := s.Nodes[0], s.Nodes[1], t.TempDir()
	write := func(name, text string) { harness.WriteFile(t, filepath.Join(dir, name), text) }
	write("compose.yaml", builtProject)
	write("Containerfile", "FROM app:1\nARG VERSION\nRUN --mount=type=secret,id=token echo $VERSION $(cat /run/secrets/token) >/version\n")
	write(".env", "VERSION=1")
	compose := func(line, want string) {
		t.Helper()
		manager.ExpectSatl(0, want, "compose --project-directory "+dir+" "+line)
	}
	expect := func(what, got, want string) {
		t.Helper()
		if got != want {
			t.Fatalf("%s: got %q, want %q", what, got, want)
		}
	}
	web := func() string { return worker.Docker("ps", "-q", "--filter", "name=shop_web.1") }
	version := func() string { return worker.Docker("exec", web(), "sh", "-c", "echo $(cat /version) $EDIT") }
	volumes := func() string {
		return strings.Join(strings.Fields(manager.Docker("volume", "ls", "-q")+" | "+worker.Docker("volume", "ls", "-q")), " ")
	}
	schedule := func() string { return manager.Service("shop_backup").Spec.Labels["satl.schedule"] }

	manager.Docker("volume", "create", "kept")
	worker.Docker("volume", "create", "kept")
	compose("up --dry-run", "Would build image shop-web:latest")
	expect("images after a dry run", manager.Docker("images", "-q", "shop-web"), "")
	compose("up", "Building image shop-web:latest")
	expect("the first build", version(), "1 1 1")
	worker.Docker("exec", web(), "nslookup", "-type=a", longService+".")
	compose("logs "+longService, "")
	first, placed := web(), volumes()
	compose("up --build --scale web=2", "Building image")
	expect("web.1 after an unchanged build", web(), first)
	expect("scaled tasks", fmt.Sprint(len(manager.Running("shop_web"))), "2")

	write(".env", "VERSION=2")
	compose("build", "Building image")
	compose("stop", "Leaving service shop_migrate")
	expect("containers after stop", manager.Docker("ps", "-q")+worker.Docker("ps", "-q"), "")
	expect("the stopped schedule", schedule(), "0 0 30 2 *")
	manager.ExpectSatl(0, "healthy", "status shop_agent")
	compose("start", "Starting service shop_agent")
	expect("the version after start", version(), "1 1 1")
	expect("tasks after start", fmt.Sprint(len(manager.Running("shop_web")), len(manager.Running("shop_agent"))), "2 2")
	expect("volumes after start", volumes(), placed)
	expect("the started schedule", schedule(), "@every 24h")
	first = web()
	if compose("restart", "Restarting service shop_web"); web() == first {
		t.Fatal("restart has not replaced the task")
	}
	expect("runs of the migration and the backup", fmt.Sprint(len(manager.Tasks("shop_migrate")), len(manager.Tasks("shop_backup"))), "2 0") // each up has run the migration
	releases, _ := manager.Satl("stack", "versions", "-q", "shop")
	expect("releases", strings.TrimSpace(releases), "1")

	compose("stop agent backup", "Stopping service shop_agent")
	manager.ExpectSatl(0, "read as by 'satl compose up'", "stack deploy --detach=false --prune -c "+dir+"/compose.yaml shop")
	expect("the second build", version(), "2 2 2")
	expect("agents and schedule after a deploy", fmt.Sprint(len(manager.Running("shop_agent")), " ", schedule()), "2 @every 24h")

	// Stack files, and projects of earlier releases, can have bridge networks.
	write("old.yaml", bridgedStack)
	manager.ExpectSatl(0, "", "stack deploy --detach=false --resolve-image never -c "+dir+"/old.yaml shop")
	compose("down -v --remove-orphans", "Removing network shop_old")
	expect("volumes after down", volumes(), "kept | kept")
}
