// SPDX-License-Identifier: BSD-2-Clause

package guides

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/test/e2e/internal/harness"
	"satld/test/loadgen"
	"satld/test/testutil"
)

// cronJobs are services beside those of the guide. Without the preset, they also run when they are created.
// The second run of the report lasts until the test ends it.
const cronJobs = `  billing:
    image: ` + harness.SiteRegistry + `/shop:${TAG}
    command: bill
    secrets: [db_password]
    deploy:
      mode: replicated-job
      labels: {satl.schedule: "@monthly", satl.start.after: migrate, satl.preset: none}
      restart_policy: {condition: none}
  report:
    image: ` + harness.SiteRegistry + `/shop:${TAG}
    command: report
    secrets: [db_password]
    deploy:
      mode: replicated-job
      labels: {satl.schedule: "* * * * *", satl.start.after: migrate, satl.job.overdue-after: 1h, satl.preset: none}
`

// TestMonthOfDeploys takes nginx, an application with a queue worker and jobs, and PostgreSQL through the deploys of a month
// on two nodes. No request fails, and the commands of docs/guides/deploy-from-ci.md print what it shows, including their
// exit status. The database's rows show that each job has run as often as it was due, and to its end.
func TestMonthOfDeploys(t *testing.T) {
	harness.Parallel(t)
	g := newCIGuide(t)
	g.Run("The stack", g.replace...)
	g.writeApp(1, "migrations", shopServe)
	g.step("The job")
	g.serves("1 old 1")

	front := harness.FrontedSite{Site: g.site}
	for i := range g.site.Nodes {
		front.Clients = append(front.Clients, harness.WebClient{NS: g.site.ClientNS(), Addr: g.site.Addr(i) + ":8000"})
	}
	load := loadgen.Config{Path: "/", Rate: 5, Serial: true, Timeout: testutil.Scaled(30 * time.Second)}
	for i, r := range front.UnderLoad(load, func() { g.keeps(g.playMonth, "shop_db") }) {
		if t.Logf("node %d: %s", i, r); r.Requests == 0 || len(r.Failures) > 0 {
			t.Errorf("node %d has lost requests", i)
		}
	}
	done(g.Tutorial)

	g.sql("DELETE FROM queue")
	g.awaitRows("SELECT count(*) FROM runs WHERE name = 'item' AND ended IS NULL", "0")
	g.restartDatabase()
	for query, want := range map[string]string{
		// Only the migration of release 2 has failed. The stack's rollback has run none, and the deploy after it has repeated release 6.
		"SELECT release || CASE WHEN ended IS NULL THEN '-failed' ELSE '' END FROM runs WHERE name = 'migrate' ORDER BY id": "1 2-failed 3 4 3 5 6 6",
		"SELECT release FROM runs WHERE name = 'bill' AND ended IS NOT NULL":                                                "1",
		"SELECT name, count(*), count(ended) FROM runs WHERE name IN ('bill', 'report') GROUP BY name ORDER BY name":        "bill|1|1 report|2|2",
		// The worker has finished each item that it took, and never ran ahead of its migration.
		"SELECT count(*) > 0, count(*) = count(ended) FROM runs WHERE name = 'item'":                                                                            "t|t",
		"SELECT count(*) FROM runs r WHERE name = 'item' AND NOT EXISTS (SELECT FROM runs WHERE name = 'migrate' AND release = r.release AND ended <= r.began)": "0",
	} {
		if got := g.sql(query); got != want {
			t.Errorf("%s: %q, want %q", query, got, want)
		}
	}
}

func newCIGuide(t *testing.T) *ciGuide {
	const registry = harness.SiteRegistry
	postgres, err := harness.PostgresImage()
	harness.SkipWithoutPackages(t, err)
	s := harness.NewSite(t, 2, "--insecure-registries", registry)
	s.Join(1, "worker")
	s.Serve("tcp", registry, testutil.PrivateRegistryHandler())
	d := s.Nodes[0]
	d.Docker("load", "-q", "-i", postgres)
	loadNginx(d)
	for _, name := range []string{"nginx:1", "postgres:17"} { // no lookup leaves the site
		d.Docker("tag", name, registry+"/"+name)
	}
	g := &ciGuide{Tutorial: harness.ReadTutorial(d, "guides/deploy-from-ci.md"), site: s, d: d}
	for _, node := range s.Nodes { // they share one file system, so a template gives each its own disk
		if err := os.MkdirAll(filepath.Join(g.Dir, "disks", harness.Node(t, node)), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	const (
		quickUpdates = "update_config: {monitor: 1s}"
		patientProbe = "healthcheck: {start_interval: 200ms, timeout: 30s}"
	)
	g.replace = []string{
		`"data:/var`, `"./disks/{{.Node.ID}}:/var`, "\nvolumes:\n  data:\n", "\n" + strings.ReplaceAll(cronJobs, "@monthly", notDueToday()),
		"replicas: 2", "replicas: 2\n      " + quickUpdates + "\n      rollback_config: {monitor: 1s}",
		"command: serve", "command: serve\n    " + patientProbe,
		"http: /up}", "http: /up}\n    " + patientProbe + "\n    deploy: {" + quickUpdates + "}",
		"-h 127.0.0.1", "-h 127.0.0.1, interval: 2s, timeout: 30s",
		"command: work", "command: work\n    stop_grace_period: 5m",
		"deploy:\n      labels: {satl.start.after: migrate}", "deploy:\n      labels: {satl.start.after: migrate}\n      " + quickUpdates,
		"$DB_PASSWORD", "pw", "$API_KEY", "old", "$REGISTRY_TOKEN", "secret", "-u ci", "-u me",
		`:$1"; }`, `:$1" && satl rmi "` + registry + `/shop:$1"; }`, // so that the nodes need the login
		"registry.example.com", registry, "image: nginx", "image: " + registry + "/nginx", "image: postgres", "image: " + registry + "/postgres",
	}
	return g
}

// notDueToday returns a monthly schedule whose day is two weeks away.
func notDueToday() string { return fmt.Sprintf("0 0 %d * *", time.Now().AddDate(0, 0, 14).Day()) }

func (g *ciGuide) playMonth() {
	t := g.T
	g.keeps(func() {
		shows(t, g.Shell("deploy 1"), "shop_migrate  completed  revision 1, 1/1 tasks, unchanged", "shop_billing  scheduled")
		g.step("Change a config") // the dry run
	}, "shop_web", "shop_proxy")
	g.keeps(func() { g.step("Change a config") }, "shop_web")
	harness.Eventually(t, 30*time.Second, "nginx has the new config", func() bool { return g.serves("1 old 1").Get("X-Frame-Options") == "DENY" })
	g.keeps(func() { shows(t, g.Shell("printf new >api_key; deploy 1"), "Creating secret shop_api_key.v2") }, "shop_proxy")
	g.serves("1 new 1")

	g.writeApp(2, "migartions", shopServe)
	g.keeps(func() { g.step("A migration fails") }, "shop_web")
	g.restartLeader() // which must not repeat the migration
	g.serves("1 new 1")
	g.writeApp(3, "migrations", shopServe)
	g.step("A migration fails")
	g.serves("3 new 1 3")

	g.writeApp(4, "migrations", "echo 'SESSION_STORE is not set' >&2; exit 3")
	g.keeps(func() {
		g.step("A version crashes")
		g.d.ExpectSatl(1, "has reached shop_billing, shop_report, shop_worker, but not shop_web", "status shop")
		shows(t, g.Shell(`deploy 4 || echo "exit status $?"`), "rolled back: crashes with exit code 3", "exit status 1")
		shows(t, g.Shell("deploy 3"), "shop_web      serving") // the status of the rollback is not this deploy's
	}, "shop_web")
	g.serves("3 new 1 3 4 3")

	g.Shell("satl service scale shop_web=3; sed -i 's/replicas: 2/replicas: 3/' compose.yaml")
	if n := len(g.d.Running("shop_web")); n != 3 {
		t.Errorf("%d tasks after scaling, want 3", n)
	}
	g.step("Roll back")
	g.serves("1 old 1 3 4 3")

	// A deploy is cancelled as soon as it has begun to write its services. Then two jobs repeat it at once.
	g.writeApp(5, "migrations", shopServe)
	shows(t, g.Shell(`release 5
		printf newest >api_key
		mkfifo log
		TAG=5 satl compose up --with-registry-auth --wait-timeout 10m >log &
		{ grep -m1 'Updating service shop_migrate'; kill $!; cat; } <log
		wait $! || echo "exit status $?"
		deploy 5 & deploy 5
		wait $!`), "exit status 143\n")
	g.serves("5 newest 1 3 4 3 5")

	g.deployDuringRun()

	// The old keys go once no kept revision has them.
	for i := range 10 {
		if err := g.d.Change("shop_web", func(s *swarm.ServiceSpec) { s.Labels["day"] = fmt.Sprint(i) }); err != nil {
			t.Fatal(err)
		}
	}
	harness.Eventually(t, time.Minute, "a deploy removes the old keys", func() bool { // an old task may still have one
		return strings.Contains(g.Shell("deploy 5; echo left: $(satl secret ls --format '{{.Name}}')"), "\nleft: shop_api_key.v3 shop_db_password\n")
	})
}

// deployDuringRun reuses a tag, restarts the leader and rolls the stack back, all during the second run of the report.
func (g *ciGuide) deployDuringRun() {
	const runs = "SELECT count(*), count(ended) FROM runs WHERE name = 'report'"
	g.awaitRows(runs, "2|1")
	due := g.d.Service("shop_report").CreatedAt.Truncate(time.Minute).Add(time.Minute)
	if got := g.sql(fmt.Sprintf("SELECT max(began) >= to_timestamp(%d) FROM runs WHERE name = 'report'", due.Unix())); got != "t" {
		g.T.Errorf("the report's second run began before %s", due)
	}

	// A schedule that is not due also drops the run that waits, so the count of runs does not depend on the machine's speed.
	g.Shell(fmt.Sprintf(`sed -i 's/"\* \* \* \* \*"/"%s"/' compose.yaml; deploy 5`, notDueToday()))
	g.writeApp(6, "migrations", shopServe)
	g.Shell("release 5; deploy 5")
	g.serves("6 newest 1 3 4 3 5 6")
	g.awaitRows("SELECT release FROM runs WHERE name = 'item' ORDER BY id DESC LIMIT 1", "6")

	g.restartLeader()
	g.Shell("satl stack rollback shop")
	g.serves("5 newest 1 3 4 3 5 6")
	g.awaitRows("SELECT release FROM runs WHERE name = 'item' ORDER BY id DESC LIMIT 1", "5")

	g.awaitRows(runs, "2|1")
	g.sql("DELETE FROM holds")
	g.awaitRows(runs, "2|2")
}

// restartLeader kills the manager's daemon, and waits until it has its worker back.
func (g *ciGuide) restartLeader() {
	g.d.Kill()
	g.d.Start()
	harness.Eventually(g.T, time.Minute, "both nodes are Ready", func() bool { return strings.Count(g.d.Docker("node", "ls"), " Ready ") == 2 })
}

// restartDatabase replaces the database's task while the scheduler prefers the other node.
func (g *ciGuide) restartDatabase() {
	home := g.d.Running("shop_db")[0].NodeID
	g.d.Docker("service", "create", "-d", "--name", "ballast", "--replicas", "5", "--constraint", "node.id=="+home, "--stop-signal", "KILL", "app:1", "sleep", "1000")
	g.Shell("satl service update -q --force --update-monitor 1s shop_db")
	databases, err := filepath.Glob(g.Dir + "/disks/*/db")
	if err != nil || len(databases) != 1 || g.d.Running("shop_db")[0].NodeID != home {
		g.T.Errorf("the database has left node %s: %v, %v", home, databases, err)
	}
}
