// SPDX-License-Identifier: BSD-2-Clause

package guides

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/loadgen"
	"satld/test/testutil"
)

// done fails if the page has commands that were not run, outside of the given sections.
func done(p *harness.Tutorial, except ...string) {
	p.T.Helper()
	for title := range p.Sections {
		if !slices.Contains(except, title) {
			p.T.Errorf("the commands of section %q were not tested", title)
		}
	}
}

// shows fails unless the output of commands contains each of the texts.
func shows(t *testing.T, output string, want ...string) {
	t.Helper()
	for _, text := range want {
		if !strings.Contains(output, text) {
			t.Errorf("the commands do not show %q:\n%s", text, output)
		}
	}
}

// loadNginx loads the tests' image of nginx under the name that the guides use.
func loadNginx(d *harness.Daemon) {
	d.T.Helper()
	archive, err := harness.NginxImage()
	harness.SkipWithoutPackages(d.T, err)
	d.Docker("load", "-q", "-i", archive)
	d.Docker("tag", "nginx:e2e", "nginx:1")
}

// losesNoRequest fails if a request to a port of the first node fails while do runs.
func losesNoRequest(s *harness.Site, port string, do func()) {
	s.T.Helper()
	f := harness.FrontedSite{Site: s, Clients: []harness.WebClient{{NS: s.ClientNS(), Addr: s.Addr(0) + ":" + port}}}
	r := f.UnderLoad(loadgen.Config{Path: "/", Rate: 5, Serial: true, Timeout: testutil.Scaled(30 * time.Second)}, do)[0]
	if r.Requests == 0 || len(r.Failures) > 0 {
		s.T.Errorf("port %s: %s", port, r)
	}
}

// quickStack is a replacement that shortens the preset's monitor periods.
var quickStack = []string{"{replicas: 2}", "{replicas: 2, update_config: {monitor: 1s}, rollback_config: {monitor: 1s}}"}

var yamlBlock = regexp.MustCompile("(?s)```yaml\n(.*?)```")

// firstYAML returns the first part of a Compose file that a guide shows.
func firstYAML(t *testing.T, guide string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Clean("../../../docs/guides/" + guide))
	block := yamlBlock.FindSubmatch(text)
	if block == nil {
		t.Fatalf("no YAML in %s: %v", guide, err)
	}
	return string(block[1])
}

// deployWith deploys the project in the page's directory, with an override.
func deployWith(page *harness.Tutorial, override string) {
	page.T.Helper()
	harness.WriteFile(page.T, filepath.Join(page.Dir, "compose.override.yaml"), override)
	page.Shell("satl compose up --resolve-image never")
}

// The README's example serves HTTPS, with a certificate that the page about routes shows how to trust.
func TestREADME(t *testing.T) {
	harness.Parallel(t)
	d := harness.NewSite(t, 1, "--acme-directory", "off").Nodes[0] // it has its own ports 80 and 443
	loadNginx(d)
	page := harness.ReadTutorial(d, "reference/routes.md")
	harness.WriteFile(t, filepath.Join(page.Dir, "compose.yaml"), strings.NewReplacer(quickStack...).Replace(firstYAML(t, "../../README.md")))
	shows(t, page.Shell("satl compose up --resolve-image never"), "https://localhost")
	shows(t, page.Next("HTTPS"), "nginx answers.")
}

// The first guides, and those for single tasks, work as they say.
func TestGuides(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 1)
	d := s.Nodes[0]
	loadNginx(d)
	const served = "nginx answers." // the guides leave out the page, which differs between images

	page := harness.ReadTutorial(d, "guides/install.md")
	page.Run("Check")

	page = harness.ReadTutorial(d, "guides/first-service.md")
	shows(t, page.Run("Start", quickStack...), served)
	page.Run("Look")
	page.Run("Change")
	if s := d.Service("hello_web"); len(s.Spec.TaskTemplate.ContainerSpec.Env) > 0 || len(d.Running("hello_web")) != 3 {
		t.Errorf("want three tasks without the variable: %+v", s)
	}
	page.Run("Remove")
	done(page)

	page = harness.ReadTutorial(d, "guides/health.md")
	page.Run("Add a probe", quickStack...)
	shows(t, page.Run("Break a task", "/usr/share/nginx/html", "/srv/www"), served)
	shows(t, page.Run("Deploy a broken version"), served)
	shows(t, page.Shell("satl health explain --name site -p 8081:80 --health-http / --health-retries 4 nginx:1"),
		"GET / on port 80", "5 x (5 + 3) + 10 + 5 = 55 s")
	done(page)

	page = harness.ReadTutorial(d, "guides/reverse-proxy.md")
	shows(t, page.Run("Deploy", quickStack...), served)
	losesNoRequest(s, "8082", func() { page.Run("Update") })
	d.AwaitUpdate(time.Minute, "front_web", "completed")
	page.Run("Remove")
	done(page)

	// nginx exits if a name does not resolve when it starts. A stack with nginx and its upstream
	// converges all the same, and with a start order nginx starts only once.
	d.Docker("stack", "deploy", "-q", "--detach", "--resolve-image", "never", "-c", "../traffic/testdata/proxies/stack.yaml", "site")
	for _, port := range []string{":8081", ":8082"} {
		harness.Eventually(t, time.Minute, "nginx serves web on port "+port, func() bool { _, err := s.Fetch(s.Addr(0) + port); return err == nil })
	}
	if tasks := d.Tasks("site_ordered"); len(tasks) != 1 {
		t.Errorf("nginx with a start order has had %d tasks: %s", len(tasks), d.Docker("service", "logs", "site_ordered"))
	}
	taskGuides(d)
}

// taskGuides runs the guides that change an existing service. It prunes the daemon's images.
func taskGuides(d *harness.Daemon) {
	page := harness.ReadTutorial(d, "guides/resources.md")
	harness.WriteFile(d.T, filepath.Join(page.Dir, "compose.yaml"),
		"name: shop\nservices:\n  web: {image: 'nginx:1', oom_score_adj: 1000, deploy: {update_config: {monitor: 1ms, order: stop-first}}}\n")
	deployWith(page, firstYAML(d.T, "resources.md"))
	page.Run("See what tasks use")
	if score := d.Service("shop_web").Spec.TaskTemplate.ContainerSpec.OomScoreAdj; score != 1000 {
		d.T.Errorf("oom_score_adj is %d, want 1000", score)
	}
	done(page)

	page = harness.ReadTutorial(d, "guides/secrets.md")
	page.Run("Give a service a secret")
	deployWith(page, firstYAML(d.T, "secrets.md"))
	old := page.Shell("satl compose exec web cat /run/secrets/api_key")
	page.Shell("echo new >api_key; satl compose up --resolve-image never")
	if page.Shell("satl compose exec web cat /run/secrets/api_key") == old {
		d.T.Error("the task still has the old secret")
	}
	done(page, "Rotate a database password") // TestProductionSite has it

	page = harness.ReadTutorial(d, "guides/ports.md")
	deployWith(page, firstYAML(d.T, "ports.md"))
	done(page)

	page = harness.ReadTutorial(d, "guides/maintenance.md")
	for _, title := range []string{"Restart", "Stop for a while", "Take one task out of traffic"} {
		page.Run(title)
	}
	done(page)

	for _, guide := range []string{"workers.md", "reverse-proxy.md"} { // the tests lack their images
		harness.WriteFile(d.T, filepath.Join(page.Dir, "example.yaml"), firstYAML(d.T, guide))
		shows(d.T, page.Shell("satl compose -f example.yaml up --dry-run --resolve-image never"), "Would create service")
	}

	page = harness.ReadTutorial(d, "reference/cluster.md")
	page.Next("Back up and restore the managers", "/root/", "") // TestBackupRestore restores a cluster

	page = harness.ReadTutorial(d, "guides/disk-and-logs.md")
	for _, title := range []string{"See what takes the space", "Free space", "Read logs"} {
		page.Run(title)
	}
	deployWith(page, firstYAML(d.T, "disk-and-logs.md"))
	done(page, "Ship logs") // a path, not a command
}

// A database loses no confirmed transaction while its task, the daemon and its node change, and
// a rollback returns exactly the rows of the snapshot's moment. The commands are those of
// docs/guides/database.md, docs/guides/more-machines.md and docs/guides/operations.md.
func TestDatabaseTutorial(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	archive, err := harness.PostgresImage()
	harness.SkipWithoutPackages(t, err)
	d := s.Nodes[0]
	d.Docker("load", "-q", "-i", archive)
	page := harness.ReadTutorial(d, "guides/database.md")
	page.Run("Write the application")
	// The load needs a port, and a busy machine exceeds the probe's timeout.
	published := []string{"stop_grace_period: 1m", "stop_grace_period: 1m\n    ports: [5432:5432]\n    deploy: {update_config: {monitor: 1s}}",
		"-h 127.0.0.1", "-h 127.0.0.1, interval: 2s, timeout: 30s, retries: 3"}
	page.Run("Deploy", slices.Concat(quickStack, published)...)
	password, err := os.ReadFile(filepath.Join(page.Dir, "password.txt"))
	if err != nil {
		t.Fatal(err)
	}
	load := s.StartRowLoad(strings.TrimSpace(string(password)), 5432)
	page.Run("Crash")
	load.Check("a crash of the database")
	losesNoRequest(s, "8000", func() {
		d.Kill()
		load.Check("a crash of the daemon")
		d.Start()
		load.Check("the next daemon has started")
	})
	page.Run("Update")
	load.Check("an update")

	_, before := load.Position()
	page.Next("Snapshot and rollback")
	after, _ := load.Position()
	load.More("the snapshot")
	page.Next("Snapshot and rollback")
	load.RolledBack(before, after)
	load.Check("a rollback")

	page.Run("Scheduled snapshots")
	page.Run("Backup")
	done(page)

	page = harness.ReadTutorial(d, "guides/more-machines.md")
	page.Run("Join", "ssh://root@node2", "unix://"+s.Nodes[1].Sock, "node1", s.Addr(0))
	nodeID := harness.Node(t, s.Nodes[1])
	page.Run("Spread a service", "node2", s.Addr(1))
	shows(t, s.Nodes[1].Docker("ps", "--format", "{{.Names}}"), "shop_web.")

	operations := harness.ReadTutorial(d, "guides/operations.md")
	shows(t, operations.Run("Check"), "Default Address Pool: 10.88.128.0/17", "Base: 10.88.0.0/17", "Leader", "shop_web", "shop_data")
	losesNoRequest(s, "8000", func() { shows(t, operations.Run("Drain a node", "NODE", nodeID), "is drained") })
	// The tests in ../cluster have these steps.
	done(operations, "Recover from a lost majority of managers", "Replace a manager", "Uninstall", "Reboot", "One address for several nodes",
		"Change a node's address", "Bring back a node whose certificate has expired")

	harness.Eventually(t, 5*time.Minute, "a scheduled snapshot is taken after a checkpoint", func() bool {
		_, list := d.Call("GET", "/satl/v1/volumes/shop_data/snapshots", nil)
		if !strings.Contains(string(list), "daily") {
			time.Sleep(time.Second) // it takes minutes
			return false
		}
		return true
	})
	list, _ := d.Satl("volume", "snapshots", "shop_data")
	shows(t, list, "daily")
	if log, _ := d.Satl("service", "logs", "shop_db"); !strings.Contains(log, "checkpoint starting: immediate force wait") {
		t.Errorf("the command before a snapshot has not run:\n%s", log)
	}
	page.Run("Move the database", "node2", nodeID)
	load.Check("a move")
	if running := s.Nodes[1].Docker("ps", "--format", "{{.Names}}"); !strings.HasPrefix(running, "shop_db.1.") {
		t.Errorf("containers of the other node after the move: %s", running)
	}

	s.Nodes[1].Kill()
	page.Run("Lose a node", "node2", nodeID)
	done(page)
}
