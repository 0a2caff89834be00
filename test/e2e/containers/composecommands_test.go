// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"satld/api/satl"
	"satld/test/e2e/internal/harness"
)

// commandsProject has services that write their starts and stops to ./log/events. Only web takes time to stop.
const commandsProject = `name: shop
x-app: &app
  image: app:1
  pull_policy: never
  volumes: ["./log:/log"]
  deploy: {update_config: {monitor: 100ms}, placement: {constraints: ["node.role==${ROLE:-manager}"]}}
  command:
    - sh
    - -c
    - |
      note() { echo $$NAME-$$1 >>/log/events; }
      trap 'sleep $${SLOW:-0}; note stop; exit' TERM; trap 'note hup' HUP
      note start; touch /tmp/up; while :; do sleep 1000 & wait; done
services:
  db:
    <<: *app
    environment: {NAME: db, DB: "${DB:-production}"}
    healthcheck: {test: "test -e /tmp/up", interval: 200ms, retries: 100}
    volumes: ["./log:/log", "rows:/rows"]
  migrate:
    <<: *app
    command: [sh, -c, "echo migrate >>/log/events; exit ${CODE:-0}"]
    depends_on: {db: {condition: service_healthy}}
  web:
    <<: *app
    environment: {NAME: web, SLOW: "${SLOW:-0.5}", DB: "${DB:-production}"}
    stop_grace_period: ${GRACE:-1h}
    depends_on: {migrate: {condition: service_completed_successfully}}
    volumes: ["./log:/log", "uploads:/uploads"]
    ports: ["8080:80"]
  tool:
    <<: *app
    profiles: [tools]
    command: [cat, /motd]
    configs: [motd]
    volumes: ["./new:/new", "rows:/rows"]
volumes: {rows: {}, uploads: {}}
configs: {motd: {content: hello}}
`

// userProject is a Compose file in a daemon's directory.
type userProject struct{ *harness.Daemon }

func newUserProject(d *harness.Daemon, file string) userProject {
	p := userProject{d}
	p.write("compose.yaml", file)
	return p
}

func (p userProject) path(name string) string { return filepath.Join(p.Dir, name) }
func (p userProject) write(name, text string) { harness.WriteFile(p.T, p.path(name), text) }

func (p userProject) expect(code int, want, line string) {
	p.T.Helper()
	p.ExpectSatl(code, want, "compose -f "+p.path("compose.yaml")+" "+line)
}

// prints checks all words of the standard output.
func (p userProject) prints(want, line string) {
	p.T.Helper()
	out, stderr, err := p.Client(filepath.Join(harness.Bin, "satl"), nil, strings.Fields("compose -f "+p.path("compose.yaml")+" "+line)...)
	if err != nil || strings.Join(strings.Fields(out), " ") != want {
		p.T.Fatalf("%s prints %q, want %q: %v\n%s", line, out, want, err, stderr)
	}
}

// happened checks the events since its last call.
func (p userProject) happened(want string) {
	p.T.Helper()
	var events []string
	harness.Eventually(p.T, 30*time.Second, "the events "+want, func() bool {
		text, err := os.ReadFile(p.path("log/events"))
		events = strings.Fields(string(text))
		return err == nil && len(events) >= len(strings.Fields(want))
	})
	if got := strings.Join(events, " "); got != want {
		p.T.Fatalf("events %q, want %q", got, want)
	}
	p.write("log/events", "")
}

func TestComposeRunUsesTheFile(t *testing.T) {
	harness.Parallel(t)
	p := newUserProject(harness.NewSite(t, 1).Nodes[0], commandsProject)
	p.expect(0, "DB=production", "run --no-deps web env")
	p.prints("", "ps -a --services")
	p.prints("db-start migrate", "run web cat /log/events")
	p.prints("db migrate", "ps -a --services")
	p.prints("hello", "run tool")
	p.happened("db-start migrate")
	p.expect(0, "", "up")
	p.expect(0, "", "down")
	p.happened("migrate web-start web-stop db-stop")
	p.expect(0, "", "up --preset production")
	p.happened("db-start migrate web-start")

	before := p.Service("shop_web").Spec
	p.write("test.env", "DB=test\n")
	p.expect(0, "DB=test", "--env-file "+p.path("test.env")+" run web env")
	p.expect(0, "shop_db differs from the file", "--env-file "+p.path("test.env")+" run web true")
	p.ExpectSatl(0, "DB=production", "service run shop_web env")
	if out, code := p.Satl("compose", "-f", p.path("compose.yaml"), "run", "web", "ping", "-c1", "tasks.shop_db"); code != 0 || strings.Contains(out, "WARNING") {
		t.Errorf("a command of an unchanged project exits with %d:\n%s", code, out)
	}
	p.expect(0, "", "-p other run --no-deps web true") // although its port is taken
	p.expect(125, "name a command", "run db")
	p.happened("")
	if after := p.Service("shop_web").Spec; !reflect.DeepEqual(before, after) {
		t.Errorf("a command has changed its service: %+v, then %+v", before, after)
	}

	p.expect(0, "", "cp "+p.path("test.env")+" web:/tmp/copy")
	p.expect(0, "DB=test", "cp web:/tmp/copy -")
	p.prints(p.OnlyContainer("shop_web").ID, "ps -q web")

	p.expect(0, "", "stop db")
	p.prints("db-stop db-start", "run web cat /log/events")
	p.happened("db-stop db-start")

	p.write(".env", "CODE=3\n")
	p.expect(0, "", "rm -f migrate")
	p.expect(125, "migrate", "run web true")
	p.expect(0, "", "down -v db")
	p.happened("migrate db-stop")
	p.prints("web", "ps --services")
	p.ExpectSatl(0, "", "volume inspect shop_uploads")
}

// A backup script under cron lacks the variables of the deploy.
func TestComposeRunStartsADependencyAsDeployed(t *testing.T) {
	harness.Parallel(t)
	p := newUserProject(harness.NewSite(t, 1).Nodes[0], commandsProject)
	p.write("deploy.env", "DB=secret\n")
	p.expect(0, "", "--env-file "+p.path("deploy.env")+" up db")
	before := p.Service("shop_db").Spec
	p.expect(0, "", "stop db")
	p.happened("db-start db-stop")

	out, code := p.Satl("compose", "-f", p.path("compose.yaml"), "run", "web", "true")
	for _, want := range []string{"db is stopped, and starts as it was deployed", "shop_db differs from the file"} {
		if code != 0 || !strings.Contains(out, want) {
			t.Errorf("run exits with %d, want 0 and %q:\n%s", code, want, out)
		}
	}
	p.happened("db-start migrate") // which was missing
	if after := p.Service("shop_db").Spec; !reflect.DeepEqual(before, after) {
		t.Errorf("a command has changed its dependency: %+v, then %+v", before, after)
	}
}

func TestComposeMigratesANewDatabase(t *testing.T) {
	harness.Parallel(t)
	file := strings.Replace(commandsProject, `ports: ["8080:80"]`, "", 1) // nothing listens, which a later up would report
	p := newUserProject(harness.NewSite(t, 1).Nodes[0], file)
	p.expect(0, "", "up")
	p.happened("db-start migrate web-start")
	p.expect(0, "", "down -v db")
	p.expect(0, "", "up db")
	p.happened("db-stop db-start")
	p.expect(0, "it has exited, and starts again", "up")
	p.happened("migrate")
	p.expect(0, "", "stop db")
	p.expect(0, "", "start")
	p.happened("db-stop db-start")
	p.expect(0, "", "up --always-recreate-deps web")
	p.happened("db-stop db-start migrate")
}

func TestComposeLeavesARunningMigration(t *testing.T) {
	harness.Parallel(t)
	file := strings.Replace(commandsProject, "exit ${CODE:-0}", "sleep 1000", 1)
	p := newUserProject(harness.NewSite(t, 1).Nodes[0], file)
	p.expect(0, "", "up -d --no-deps migrate")
	p.happened("migrate")
	p.expect(0, "", "up -d migrate")
	if forced := p.Service("shop_migrate").Spec.TaskTemplate.ForceUpdate; forced != 0 {
		t.Errorf("its new dependency has forced %d updates of the migration", forced)
	}
}

// The client talks to the manager, and the tasks run on the worker.
func TestComposeCommandsReachAWorker(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	s.Join(1, "worker")
	p := newUserProject(s.Nodes[0], commandsProject)
	p.write(".env", "ROLE=worker\n")
	p.expect(0, "", "up --no-deps migrate")
	p.happened("migrate")
	p.expect(0, "", "up")
	p.happened("db-start migrate web-start")

	p.prints("db migrate web", "config --services")
	p.prints("db web", "ps --services")
	p.expect(0, "exited(1), running(2)", "ls -a")
	p.expect(0, `"ContainerName":"shop_db.1","Repository":"app","Tag":"1"`, "images --format json")
	p.expect(0, "sleep 1000", "top db")
	p.expect(0, "", "logs --no-color")
	p.expect(1, "on another node", "cp db:/etc/passwd -")
	p.expect(1, "invalid signal", "kill -s NOSUCH db")
	p.expect(0, "", "kill -s HUP db")
	p.happened("db-hup")

	p.expect(0, "", "up --force-recreate web")
	p.happened("migrate web-stop web-start")
	p.expect(0, "", "kill web")
	p.prints("migrate web", "ps --services --status exited")
	p.happened("")

	// A timeout can be shorter than the grace period, and longer.
	p.write(".env", "ROLE=worker\nSLOW=1000\n")
	p.expect(0, "", "up")
	p.write(".env", "ROLE=worker\nSLOW=1.5\nGRACE=1s\n")
	p.expect(0, "", "up -t 0")
	p.expect(0, "", "stop -t 1000")
	p.happened("migrate web-start migrate web-start web-stop db-stop")
	p.prints("", "ls -q")
	p.expect(0, "shop_db.1", "ps -a")
	p.expect(0, "shop_web.1", "ps -a")

	p.expect(0, "", "down -v web")
	p.expect(0, "", "start db")
	p.write("compose.yaml", "name: shop\nservices: {db: {image: app, profiles: [other]}, migrate: {image: app}}")
	p.expect(0, "shop_db is not stopped", "stop")
	p.prints("db", "ps --services")
	p.write("compose.yaml", commandsProject)
	p.expect(0, "Remove migrate from", "rm")
	p.prints("db migrate", "ps -a --services")
	p.expect(0, "", "rm -f")
	p.prints("db", "ps -a --services")
	p.expect(0, "", "rm -fsv")
	p.prints("", "ps -q")
	if left := s.Nodes[1].Docker("volume", "ls", "-q"); strings.TrimSpace(left) != "shop_rows" {
		t.Errorf("volumes %q, want only that of the database", left)
	}
}

// movingTag returns a tag in a new registry, and a function that points it to a version of the test's image.
func movingTag(t *testing.T, broken *atomic.Bool) (tag string, push func(name string)) {
	store := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if broken.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		store.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	tag = strings.TrimPrefix(server.URL, "http://") + "/db:15"
	return tag, func(name string) {
		archive, err := harness.AppImage()
		if err != nil {
			t.Fatal(err)
		}
		img, err := tarball.ImageFromPath(archive, new(harness.Tag(name)))
		if err == nil {
			err = remote.Write(harness.Tag(tag), img)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestComposeKeepsImagesAfterDown(t *testing.T) {
	harness.Parallel(t)
	var broken atomic.Bool
	tag, push := movingTag(t, &broken)
	file := "name: shop\nconfigs: {version: {content: 'echo $${V:-1}'}}\n" +
		"services:\n  db:\n    image: " + tag + "\n    configs: [version]\n    stop_signal: KILL\n    deploy: {update_config: {monitor: 100ms}}\n"
	p := newUserProject(harness.Loaded(t), file+"    pull_policy: missing\n")
	upGives := func(want, flags string) {
		t.Helper()
		p.expect(0, "", "up "+flags)
		p.prints(want, "exec db sh /version")
	}
	push("app:1")
	upGives("1", "")
	push("app:2")
	p.ExpectSatl(0, "", "stack rm --detach=false shop")
	p.expect(0, "--policy always", "pull")
	upGives("1", "")
	upGives("2", "--pull always")

	// Without a policy a deploy follows the registry, and the node's tag falls behind.
	p.write("compose.yaml", file)
	deployed := "2"
	for _, version := range []string{"1", "2"} { // back to an image that the service has had, and on to a new one
		broken.Store(false)
		push("app:" + version)
		p.prints(deployed, "run db sh /version")
		deployed = version
		upGives(version, "")
		broken.Store(true)
		p.expect(0, "", "down")
		upGives(version, "")
	}
}

func TestMovedTagSparesData(t *testing.T) {
	harness.Parallel(t)
	tag, push := movingTag(t, new(atomic.Bool))
	p := newUserProject(harness.Loaded(t), `name: shop
x-app: &app {image: "`+tag+`", configs: [version], stop_signal: KILL, deploy: {update_config: {monitor: 100ms}}}
configs: {version: {content: 'echo $${V:-1}'}}
volumes: {rows: {}}
services:
  db: {<<: *app, volumes: ["rows:/rows"]}
  cache: {<<: *app, volumes: [/cache]}
  web: {<<: *app}
`)
	run := func(want string) {
		t.Helper()
		for i, service := range []string{"db", "cache", "web"} {
			p.prints(strings.Fields(want)[i], "exec "+service+" sh /version")
		}
	}
	push("app:1")
	p.expect(0, "", "up")
	p.expect(0, "", "exec cache touch /cache/file")
	harness.Eventually(t, time.Minute, "the unnamed volume counts", func() bool {
		var details satl.Service
		p.MustCall(http.MethodGet, "/satl/v1/services/shop_cache", nil, &details)
		return *details.HasData
	})
	first := p.OnlyContainer("shop_db").ID

	push("app:2")
	p.expect(0, "satl compose pull db", "up")
	run("1 1 2")
	p.expect(0, "", "rollback")
	run("1 1 1")
	if p.OnlyContainer("shop_db").ID != first {
		t.Error("the database was restarted")
	}
	p.expect(0, "", "up")
	p.expect(0, "", "down db web")
	p.expect(0, "keeps its image", "up")
	run("1 1 2")
	p.expect(0, "", "pull -q")
	p.expect(0, "", "up")
	run("2 2 2")
}
