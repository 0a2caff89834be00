// SPDX-License-Identifier: BSD-2-Clause

package guides

import (
	"os"
	"path/filepath"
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

// These replacements shorten a guide's monitor periods.
var (
	quickService = []string{"create", "create --health-start-interval 500ms --update-monitor 1s --rollback-monitor 1s"}
	quickStack   = []string{"20s", "1s"}
)

// The first guides, and those for single tasks, work as they say.
func TestGuides(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 1)
	d := s.Nodes[0]
	loadNginx(d)
	const served = "nginx answers." // the guides leave out the page, which differs between images

	page := harness.ReadTutorial(d, "guides/install.md")
	page.Run("Check")
	page.Run("Use the recommended settings")

	page = harness.ReadTutorial(d, "guides/first-service.md")
	shows(t, page.Run("Start", quickService...), served)
	page.Run("Look")
	page.Run("Change")
	if s := d.Service("hello"); len(s.Spec.TaskTemplate.ContainerSpec.Env) > 0 || len(d.Running("hello")) != 3 {
		t.Errorf("want three tasks without the variable: %+v", s)
	}
	page.Run("Remove")
	done(page)

	page = harness.ReadTutorial(d, "guides/health.md")
	page.Run("Add a probe", quickService...)
	shows(t, page.Run("Break a task", "/usr/share/nginx/html", "/srv/www"), served)
	shows(t, page.Run("Deploy a broken version"), served)
	page.Run("Choose a probe")
	done(page)

	page = harness.ReadTutorial(d, "guides/reverse-proxy.md")
	shows(t, page.Run("Deploy", quickStack...), served)
	// Docker's progress prints its last lines only if it polls within the monitor period, which is now too short for that.
	page.Sections["Update"][0].Output = "overall progress: ... out of 2 tasks\n"
	losesNoRequest(s, "8082", func() { page.Run("Update") })
	d.AwaitUpdate(time.Minute, "front_web", "completed")
	page.Run("Remove")
	done(page, "Traefik") // TestAvailability has it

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
	d.Docker("service", "create", "-q", "--name", "web", "--update-monitor", "1ms", "--no-resolve-image", "nginx:1")
	page := harness.ReadTutorial(d, "guides/resources.md")
	page.Run("Set limits")
	page.Run("See what tasks use")
	done(page)

	page = harness.ReadTutorial(d, "guides/secrets.md")
	page.Run("Give a service a secret")
	old := page.Shell("satl exec web.1 cat /run/secrets/api_key")
	page.Run("Rotate a secret")
	if page.Shell("satl exec web.1 cat /run/secrets/api_key") == old {
		d.T.Error("the task still has the old secret")
	}
	done(page, "Rotate a database password") // TestProductionSite has it

	page = harness.ReadTutorial(d, "guides/ports.md")
	page.Run("Publish a port")
	done(page, "Open the firewall") // lines of pf.conf

	page = harness.ReadTutorial(d, "guides/backup.md")
	page.Run("Back up", "/root/", "")
	done(page, "Restore") // TestBackupRestore restores a cluster

	page = harness.ReadTutorial(d, "guides/disk-and-logs.md")
	for _, title := range []string{"See what takes the space", "Free space", "Read logs", "Rotate logs"} {
		page.Run(title)
	}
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
	loadNginx(d)
	page := harness.ReadTutorial(d, "guides/database.md")
	page.Run("Build the application")
	// The load needs a port. The probe keeps the guide's timeout and retries, which a port would tighten.
	published := []string{"stop_grace_period: 1m", "stop_grace_period: 1m\n    ports: [5432:5432]",
		"start_period: 10m", "start_period: 10m, timeout: 30s, retries: 3"}
	page.Run("Deploy", slices.Concat(quickStack, published)...)
	password, err := os.ReadFile(filepath.Join(page.Dir, "password.txt"))
	if err != nil {
		t.Fatal(err)
	}
	load := startRowLoad(s, strings.TrimSpace(string(password)))
	page.Run("Crash")
	load.check("a crash of the database")
	losesNoRequest(s, "8000", func() {
		d.Kill()
		load.check("a crash of the daemon")
		d.Start()
		load.check("the next daemon has started")
	})
	page.Run("Update", quickStack...)
	load.check("an update")

	_, before := load.position()
	page.Next("Snapshot and rollback")
	after, _ := load.position()
	load.more("the snapshot")
	page.Next("Snapshot and rollback")
	load.rolledBack(before, after)
	load.check("a rollback")

	page.Run("Scheduled snapshots")
	page.Run("Backup")
	done(page)

	page = harness.ReadTutorial(d, "guides/more-machines.md")
	page.Run("Join", "ssh://root@node2", "unix://"+s.Nodes[1].Sock, "node1", s.Addr(0))
	nodeID := harness.Node(t, s.Nodes[1])
	page.Run("Spread a service", "node2", s.Addr(1))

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
	load.check("a move")
	if running := s.Nodes[1].Docker("ps", "--format", "{{.Names}}"); !strings.HasPrefix(running, "shop_db.1.") {
		t.Errorf("containers of the other node after the move: %s", running)
	}

	s.Nodes[1].Kill()
	page.Run("Lose a node", "node2", nodeID)
	done(page)
}
