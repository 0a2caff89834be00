// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/api/satl"
	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// notingService notes its start in a journal, and crashes if its version begins with "bad". It is slow to become healthy.
const notingService = `
  %[1]s:
    image: app:1
    command: [sh, -c, "echo %[1]s$$V >>/data/runs; case $$V in bad*) exit 3;; esac; sleep 1; echo +%[1]s$$V >>/data/runs; exec /app"]
    environment: {V: "%[2]s"}
    volumes: ["%[3]s:/data"]
    labels: {satl.health.http: /health, satl.health.port: "80"}
    healthcheck: {start_period: 1m, start_interval: 100ms, timeout: 30s}
    deploy: {update_config: {monitor: 100ms}, rollback_config: {monitor: 100ms}}
    depends_on: {%[4]s}`

// gatedMigration ends when the test creates a file with the name of its version.
const gatedMigration = `
  migrate:
    image: app:1
    command: [sh, -c, "until [ -e /data/%[1]s ]; do sleep 0.1; done; echo migrate%[1]s >>/data/runs"]
    volumes: ["%[2]s:/data"]`

const (
	afterDB        = "db: {condition: service_healthy}"
	afterMigration = "migrate: {condition: service_completed_successfully}"
)

// notingProject is the project shop, whose services share a journal.
type notingProject struct {
	*harness.Daemon
	data string
}

func (p notingProject) service(name, version, dependencies string) string {
	return fmt.Sprintf(notingService, name, version, p.data, dependencies)
}

func (p notingProject) compose(command string) string {
	return "compose -f " + filepath.Join(p.data, "compose.yaml") + " " + command
}

// up writes the file, and returns the command that deploys it.
func (p notingProject) up(services ...string) string {
	harness.WriteFile(p.T, filepath.Join(p.data, "compose.yaml"), "name: shop\nservices:"+strings.Join(services, ""))
	return p.compose("up --resolve-image never")
}

// expectJournal compares the journal, and empties it.
func (p notingProject) expectJournal(want string) {
	p.T.Helper()
	expectRuns(p.T, p.data, want)
	harness.WriteFile(p.T, filepath.Join(p.data, "runs"), "")
}

func TestOneOrderOfDependencies(t *testing.T) {
	harness.Parallel(t)
	p := notingProject{harness.NewSite(t, 1).Nodes[0], harness.ControlDir(t)}
	up := func(db, app string) string { return p.up(p.service("db", db, ""), p.service("app", app, afterDB)) }
	p.ExpectSatl(0, "", up("1", "1"))
	p.expectJournal("db1 +db1 app1 +app1")
	p.ExpectSatl(0, "", up("2", "2"))
	p.expectJournal("db2 +db2 app2 +app2")
	p.ExpectSatl(0, "", p.compose("restart"))
	p.expectJournal("db2 +db2 app2 +app2")
	p.ExpectSatl(0, "back at release 1", p.compose("rollback"))
	p.expectJournal("db1 +db1 app1 +app1")
	p.ExpectSatl(0, "", p.compose("stop"))
	p.ExpectSatl(0, "", p.compose("start"))
	p.expectJournal("db1 +db1 app1 +app1")
	p.ExpectSatl(0, "", up("3", "1"))
	p.expectJournal("db3 +db3")
	p.ExpectSatl(0, "", p.up(p.service("db", "4", ""), p.service("app", "1", "db: {condition: service_healthy, restart: true}")))
	p.expectJournal("db4 +db4 app1 +app1")
	p.ExpectSatl(0, "", p.compose("restart -t 1 db"))
	p.expectJournal("db4 +db4 app1 +app1")
	p.ExpectSatl(0, "", p.compose("stop app"))
	p.ExpectSatl(0, "", p.compose("restart"))
	p.expectJournal("db4 +db4 app1 +app1")

	p.ExpectSatl(1, "not deployed: it comes after shop_db", up("bad", "5")+" -d")
	expectVersion(p.Daemon, "1", "shop_app")
	p.ExpectSatl(0, "", up("6", "6")+" -d")
	p.ExpectSatl(0, "", p.compose("exec app grep app6 /data/runs"))
}

// interrupt runs satl until it has printed a text, and then sends it SIGTERM. It returns all of its output.
func (p notingProject) interrupt(line, after string) string {
	p.T.Helper()
	var out testutil.Buffer
	cmd := exec.CommandContext(p.T.Context(), filepath.Join(harness.Bin, "satl"), strings.Fields("-H unix://"+p.Sock+" "+line)...)
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := harness.StartTied(cmd); err != nil {
		p.T.Fatal(err)
	}
	harness.Eventually(p.T, time.Minute, "satl prints "+after, func() bool { return strings.Contains(out.String(), after) })
	harness.Signal(p.T, cmd.Process.Pid, syscall.SIGTERM)
	if err := cmd.Wait(); err == nil {
		p.T.Error("the interrupted command has succeeded")
	}
	return out.String()
}

func (p notingProject) awaitReleases(want string) {
	p.T.Helper()
	harness.Eventually(p.T, 2*time.Minute, "the releases are "+want, func() bool {
		out, _ := p.Satl(strings.Fields(p.compose("versions --format {{.Number}},{{.Outcome}}"))...)
		return slices.Equal(strings.Fields(out), strings.Fields(want))
	})
}

// A deploy goes on to its end, or is undone, without its client and across a restart of the leader.
func TestLeaderFinishesADeploy(t *testing.T) {
	harness.Parallel(t)
	p := notingProject{harness.NewSite(t, 1).Nodes[0], harness.ControlDir(t)}
	up := func(version, web string) string {
		return p.up(fmt.Sprintf(gatedMigration, version, p.data), p.service("worker", version, ""), p.service("web", web, afterMigration)) + " --atomic"
	}
	const waiting = "shop_web: waiting for shop_migrate"
	harness.Touch(t, p.data, "1")
	p.ExpectSatl(0, "", up("1", "1"))

	if out := p.interrupt(up("2", "2"), waiting); !strings.Contains(out, "continues in the background, and is rolled back if it fails") {
		t.Errorf("the client does not say what follows:\n%s", out)
	}
	p.ExpectSatl(0, "not reached yet: shop_web", "status shop")
	harness.Touch(t, p.data, "2")
	p.awaitReleases("2,completed 1,completed")
	expectVersion(p.Daemon, "2", "shop_web", "shop_worker")

	p.interrupt(up("3", "bad"), waiting)
	p.Kill()
	p.Start()
	harness.Touch(t, p.data, "3")
	p.awaitReleases("4,completed 3,failed 2,completed 1,completed")
	expectVersion(p.Daemon, "2", "shop_web", "shop_worker")
}

func TestAtomicUndoesOnlyItsOwnDeploy(t *testing.T) {
	harness.Parallel(t)
	p := notingProject{harness.NewSite(t, 1).Nodes[0], harness.ControlDir(t)}
	p.ExpectSatl(0, "", p.up(p.service("db", "1", ""), p.service("web", "1", afterDB), p.service("exporter", "1", "")))
	others := p.service("db", "2", "") + p.service("queue", "2", "") + p.service("exporter", "bad", "")
	p.ExpectSatl(1, "shop_exporter  failed", p.up(others, p.service("web", "1", afterDB)))
	out, code := p.Satl(strings.Fields(p.up(others, p.service("web", "bad", afterDB), p.service("cache", "3", "")) + " --atomic web cache")...)
	for _, want := range []string{"exit code 3", "Removing service shop_cache", "the stack was rolled back"} {
		if code != 1 || !strings.Contains(out, want) {
			t.Errorf("exit %d, want 1 and %q:\n%s", code, want, out)
		}
	}
	expectVersion(p.Daemon, "1", "shop_web")
	expectVersion(p.Daemon, "2", "shop_db", "shop_queue")
	p.ExpectSatl(2, "not found", "status shop_cache")
}

func TestStartRevivesACrashedService(t *testing.T) {
	harness.Parallel(t)
	p := notingProject{harness.NewSite(t, 1).Nodes[0], harness.ControlDir(t)}
	p.ExpectSatl(0, "", p.up(p.service("db", "1", "")+"\n    restart: 'no'", p.service("app", "1", afterDB)))
	p.expectJournal("db1 +db1 app1 +app1")
	harness.Signal(t, p.OnlyContainer("shop_db").State.Pid, syscall.SIGKILL)
	p.AwaitTask(time.Minute, "shop_db", "it has crashed", harness.Failed)
	p.ExpectSatl(0, "", p.compose("start"))
	p.expectJournal("db1 +db1")
}

func TestStopEndsADeploy(t *testing.T) {
	harness.Parallel(t)
	p := notingProject{harness.NewSite(t, 1).Nodes[0], harness.ControlDir(t)}
	up := p.up(fmt.Sprintf(gatedMigration, "1", p.data), p.service("web", "1", afterMigration))
	out, stop := p.Background(filepath.Join(harness.Bin, "satl"), strings.Fields(up)...)
	defer stop()
	await := func(text string) {
		harness.Eventually(t, time.Minute, "satl prints "+text, func() bool { return strings.Contains(out.String(), text) })
	}
	await("waiting for shop_migrate")
	p.ExpectSatl(1, "a running deploy is going to start service web", p.compose("stop web"))
	p.ExpectSatl(1, "a running deploy is going to start service web", p.compose("down web"))
	p.ExpectSatl(0, "", p.compose("stop -t 0"))
	await("the deploy has failed: service shop_migrate was stopped")
	p.ExpectSatl(2, "not found", "status shop_web")
}

// The second version of neverHealthy stays in its start period.
const neverHealthy = `
  web:
    image: app:1
    command: [/app]
    healthcheck: {test: [CMD, sh, -c, "[ %s = 1 ]"], start_period: 1h, start_interval: 100ms, timeout: 30s}
    deploy: {labels: {satl.update.canaries: "%s"}, update_config: {monitor: 100ms}}`

func TestStopFailsAWaitingUpdate(t *testing.T) {
	harness.Parallel(t)
	p := notingProject{harness.NewSite(t, 1).Nodes[0], harness.ControlDir(t)}
	for _, canaries := range []string{"0", "1"} {
		for _, command := range []string{p.compose("stop"), "service scale -d shop_web=0"} {
			p.ExpectSatl(0, "", p.up(fmt.Sprintf(neverHealthy, "1", canaries)))
			out, stop := p.Background(filepath.Join(harness.Bin, "satl"), strings.Fields(p.up(fmt.Sprintf(neverHealthy, "2", canaries)))...)
			p.AwaitTask(time.Minute, "shop_web", "the new version starts", func(x harness.Task) bool { return x.Status.State == "starting" })
			p.ExpectSatl(0, "", command)
			harness.Eventually(t, time.Minute, "the deploy fails after "+command, func() bool {
				return strings.Contains(out.String(), "the deploy has failed") && strings.Contains(out.String(), "was stopped")
			})
			stop()
			p.ExpectSatl(0, "", p.compose("down"))
		}
	}
}

func TestCommandsBesideAMigration(t *testing.T) {
	harness.Parallel(t)
	p := notingProject{harness.NewSite(t, 1).Nodes[0], harness.ControlDir(t)}
	migration := func(version string) string {
		return fmt.Sprintf(gatedMigration, version, p.data) + "\n    depends_on: {" + afterDB + "}"
	}
	up := func(db, version string) string {
		return p.up(p.service("db", db, ""), migration(version), p.service("web", version, afterMigration))
	}
	harness.Touch(t, p.data, "1")
	p.ExpectSatl(0, "", up("1", "1"))
	p.expectJournal("db1 +db1 migrate1 web1 +web1")

	p.interrupt(up("1", "2"), "waiting for shop_migrate")
	harness.Eventually(t, time.Minute, "the migration runs", func() bool { return len(p.Running("shop_migrate")) == 1 })
	p.ExpectSatl(1, "a running deploy is going to update service shop_web", p.compose("restart web"))
	p.interrupt(up("3", "3"), "shop_db: waiting for shop_migrate")
	harness.Touch(t, p.data, "2")
	harness.Touch(t, p.data, "3")
	p.ExpectSatl(0, "", up("3", "3"))
	p.expectJournal("migrate2 db3 +db3 migrate3 web3 +web3")

	// The migration of a release that was undone keeps nothing from starting.
	failing := strings.Replace(migration("3"), "/data/runs", "/data/runs; exit 3", 1)
	p.ExpectSatl(1, "the stack was rolled back", p.up(p.service("db", "3", ""), failing, p.service("web", "4", afterMigration))+" --atomic")
	p.ExpectSatl(0, "", p.compose("stop"))
	p.ExpectSatl(0, "", p.compose("start"))
	p.expectJournal("migrate3 db3 +db3 web3 +web3")
}

// lateService crashes until the test creates a file with the name of its version.
const lateService = `
  web:
    image: app:1
    restart: always
    stop_grace_period: 1s
    command: [sh, -c, "test -e /data/%s && exec /app"]
    volumes: ["%s:/data:ro"]
    deploy: {update_config: {monitor: 3s}, rollback_config: {monitor: 100ms}}`

func TestFirstDeployThatRecoversIsARollbackTarget(t *testing.T) {
	harness.Parallel(t)
	p := notingProject{harness.NewSite(t, 1).Nodes[0], harness.ControlDir(t)}
	up := func(version string) string { return p.up(fmt.Sprintf(lateService, version, p.data)) }
	awaitIncident := func(title string) {
		t.Helper()
		harness.Eventually(t, 2*time.Minute, title, func() bool {
			return slices.ContainsFunc(p.Incidents(), func(in satl.Incident) bool { return in.Title == title && !in.End.IsZero() })
		})
	}
	p.ExpectSatl(1, "the deploy has failed", up("1"))
	p.awaitReleases("1,failed")
	awaitIncident("deploy of shop_web (revision 1, failed)")

	harness.Touch(t, p.data, "1")
	p.awaitReleases("1,completed")
	awaitIncident("deploy of shop_web (revision 1, completed)")

	p.ExpectSatl(1, "rolled back", up("2"))
	p.ExpectSatl(0, "release 3 only records the return to release 1", p.compose("rollback"))
	p.awaitReleases("3,completed 2,failed 1,completed")
}

// gatedService becomes healthy when the test creates a file with the name of its version.
const gatedService = `
  web:
    image: app:1
    command: [/app]
    stop_grace_period: 1s
    volumes: ["%[2]s:/data:ro"]
    healthcheck: {test: [CMD, test, -e, /data/%[1]s], interval: 1s, start_period: 1h, start_interval: 100ms, timeout: 30s}
    deploy: {replicas: 2, update_config: {monitor: 100ms}}`

func TestScalingDoesNotFailADeploy(t *testing.T) {
	harness.Parallel(t)
	p := notingProject{harness.NewSite(t, 1).Nodes[0], harness.ControlDir(t)}
	up := func(version string) string { return p.up(fmt.Sprintf(gatedService, version, p.data)) }
	harness.Touch(t, p.data, "1")
	p.ExpectSatl(0, "", up("1"))
	out, stop := p.Background(filepath.Join(harness.Bin, "satl"), strings.Fields(up("2"))...)
	defer stop()
	p.AwaitTask(time.Minute, "shop_web", "the new version starts", func(x harness.Task) bool { return x.Status.State == "starting" })
	p.ExpectSatl(0, "", "service scale -d shop_web=3")
	await := func(text string) {
		t.Helper()
		harness.Eventually(t, time.Minute, "satl prints "+text, func() bool {
			if strings.Contains(out.String(), "failed") {
				t.Fatal(out.String())
			}
			return strings.Contains(out.String(), text)
		})
	}
	await("/3 tasks")
	harness.Touch(t, p.data, "2")
	await("revision 2, 3/3 tasks")
	p.awaitReleases("2,completed 1,completed")
}
