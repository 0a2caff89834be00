// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"satld/test/loadgen"
	"satld/test/testutil"
)

// tutorial runs the commands of a page in docs/ as a user would: section by section, in one
// directory on the daemon's machine.
type tutorial struct {
	t        *testing.T
	d        *daemon
	dir      string
	env      []string
	sections map[string][]string // the commands that were not run yet, block by block
}

func readTutorial(d *daemon, page string) *tutorial {
	d.t.Helper()
	text, err := os.ReadFile("../../docs/" + page)
	if err != nil {
		d.t.Fatal(err)
	}
	t := &tutorial{t: d.t, d: d, dir: filepath.Join(d.dir, "tutorial"), sections: map[string][]string{}, env: append(os.Environ(),
		"PATH="+bin+":"+os.Getenv("PATH"), "SATL_HOST="+d.sock, "DOCKER_CONFIG="+filepath.Join(d.dir, "docker-config"))}
	if err := os.MkdirAll(t.dir, 0o755); err != nil {
		d.t.Fatal(err)
	}
	for _, section := range strings.Split(string(text), "\n## ")[1:] {
		title, body, _ := strings.Cut(section, "\n")
		if blocks := examples(body); len(blocks) > 0 {
			t.sections[title] = blocks
		}
	}
	return t
}

// run runs all blocks of commands in a section.
func (p *tutorial) run(title string, replace ...string) (output string) {
	p.t.Helper()
	output = p.next(title, replace...)
	for len(p.sections[title]) > 0 {
		output += p.next(title, replace...)
	}
	return output
}

// next runs the next block of commands in a section, which must succeed, and returns their output.
// Functions that earlier blocks defined still exist.
func (p *tutorial) next(title string, replace ...string) string {
	p.t.Helper()
	blocks := p.sections[title]
	if len(blocks) == 0 {
		p.t.Fatalf("the page has no more commands in a section %q", title)
	}
	if p.sections[title] = blocks[1:]; len(blocks) == 1 {
		delete(p.sections, title)
	}
	ctx, cancel := context.WithTimeout(p.t.Context(), testutil.Scaled(2*time.Minute))
	defer cancel()
	const functions = ".functions"
	argv := p.d.inNamespace("bash", "-exc", "[ ! -e "+functions+" ] || . ./"+functions+"\n"+
		strings.NewReplacer(replace...).Replace(blocks[0])+"\ndeclare -f >"+functions)
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...) //nolint:gosec // the commands of our own page
	cmd.Dir, cmd.Env = p.dir, p.env
	begun := time.Now()
	out, err := cmd.CombinedOutput()
	p.t.Logf("%s: %.1f s", title, time.Since(begun).Seconds())
	if err != nil {
		p.t.Fatalf("the commands of section %q: %v\n%s", title, errors.Join(err, ctx.Err()), out)
	}
	return string(out)
}

// done fails if the page has commands that were not run, outside of the given sections.
func (p *tutorial) done(except ...string) {
	p.t.Helper()
	for title := range p.sections {
		if !slices.Contains(except, title) {
			p.t.Errorf("the commands of section %q were not tested", title)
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
func (d *daemon) loadNginx() {
	d.t.Helper()
	archive, err := nginxImage()
	skipWithoutPackages(d.t, err)
	d.docker("load", "-q", "-i", archive)
	d.docker("tag", "nginx:e2e", "nginx:1")
}

// losesNoRequest fails if a request to a port of the first node fails while do runs.
func (s *site) losesNoRequest(port string, do func()) {
	s.t.Helper()
	f := frontedSite{site: s, clients: []webClient{{ns: s.clientNS(), addr: s.addr(0) + ":" + port}}}
	r := f.underLoad(loadgen.Config{Path: "/", Rate: 5, Serial: true, Timeout: testutil.Scaled(30 * time.Second)}, do)[0]
	if r.Requests == 0 || len(r.Failures) > 0 {
		s.t.Errorf("port %s: %s", port, r)
	}
}

// These replacements shorten a guide's monitor periods, and skip the wait for a registry that a site cannot reach.
var (
	quickService = []string{" --update-monitor 20s", "", "create", "create -q --no-resolve-image --health-start-interval 500ms --update-monitor 1s --rollback-monitor 1s"}
	quickStack   = []string{"20s", "1s", "stack deploy", "stack deploy -q --resolve-image never"}
)

// The first three guides work as they say.
func TestGuides(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	d := s.nodes[0]
	d.loadNginx()
	const served = "nginx answers."

	page := readTutorial(d, "tutorial-service.md")
	shows(t, page.run("Start", quickService...), served)
	shows(t, page.run("Look"), "2/2", "hello.2", `"GET / HTTP/1.1" 200`, "nginx version")
	page.run("Change")
	if s := d.service("hello"); len(s.Spec.TaskTemplate.ContainerSpec.Env) > 0 || len(d.running("hello")) != 3 {
		t.Errorf("want three tasks without the variable: %+v", s)
	}
	page.run("Remove")
	page.done()

	page = readTutorial(d, "tutorial-health.md")
	shows(t, page.run("Add a probe", quickService...), "healthy")
	shows(t, page.run("Break a task", "/usr/share/nginx/html", "/srv/www"), "unhealthy: 2/2 probes failed", served)
	shows(t, page.run("Deploy a broken version"), "+ satl service versions", "404", served)
	shows(t, page.run("Choose a probe"), "55 s")
	page.done()

	page = readTutorial(d, "reverse-proxy.md")
	shows(t, page.run("Deploy", quickStack...), served)
	s.losesNoRequest("8082", func() { page.run("Update") })
	page.run("Remove")
	page.done("Traefik") // TestAvailability has it

	// nginx exits if a name does not resolve when it starts. A stack with nginx and its upstream
	// converges all the same, and with a start order nginx starts only once.
	d.docker("stack", "deploy", "-q", "--detach", "--resolve-image", "never", "-c", "testdata/proxies/stack.yaml", "site")
	for _, port := range []string{":8081", ":8082"} {
		eventually(t, time.Minute, "nginx serves web on port "+port, func() bool { _, err := s.fetch(s.addr(0) + port); return err == nil })
	}
	if tasks := d.tasks("site_ordered"); len(tasks) != 1 {
		t.Errorf("nginx with a start order has had %d tasks: %s", len(tasks), d.docker("service", "logs", "site_ordered"))
	}
}

// postgresImage returns the path of an archive with PostgreSQL, postgres:17.
var postgresImage = sync.OnceValues(func() (string, error) {
	out := filepath.Join(scratch, "postgres.tar")
	script, err := filepath.Abs("../../scripts/make-postgres-image")
	if err != nil {
		return "", err
	}
	argv := append(outside(), script, out) // apt needs the network
	if said, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
		return "", fmt.Errorf("make-postgres-image: %w\n%s", err, said)
	}
	return out, nil
})

// A database loses no confirmed transaction while its task, the daemon and its node change, and
// a rollback returns exactly the rows of the snapshot's moment. The commands are those of
// docs/tutorial-database.md, docs/tutorial-cluster.md and docs/operations.md.
func TestDatabaseTutorial(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2)
	archive, err := postgresImage()
	skipWithoutPackages(t, err)
	d := s.nodes[0]
	d.docker("load", "-q", "-i", archive)
	d.loadNginx()
	page := readTutorial(d, "tutorial-database.md")
	page.run("Build the application")
	// The load needs a port. The probe keeps the guide's timeout and retries, which a port would tighten.
	published := []string{"stop_grace_period: 1m", "stop_grace_period: 1m\n    ports: [5432:5432]",
		"start_period: 10m", "start_period: 10m, timeout: 30s, retries: 3"}
	shows(t, page.run("Deploy", slices.Concat(quickStack, published)...), "\ntea\nrice\n")
	password, err := os.ReadFile(filepath.Join(page.dir, "password.txt"))
	if err != nil {
		t.Fatal(err)
	}
	load := startRowLoad(s, strings.TrimSpace(string(password)))
	const orders = " item \n------\n tea\n rice\n(2 rows)\n"
	shows(t, page.run("Crash"), orders)
	load.check("a crash of the database")
	s.losesNoRequest("8000", func() {
		d.kill()
		load.check("a crash of the daemon")
		d.start()
		load.check("the next daemon has started")
	})
	shows(t, page.run("Update", quickStack...), " 200\n")
	load.check("an update")

	_, before := load.position()
	shows(t, page.next("Snapshot and rollback"), "before-cleanup\n", "DELETE 2\n")
	after, _ := load.position()
	load.more("the snapshot")
	shows(t, page.next("Snapshot and rollback"), orders)
	load.rolledBack(before, after)
	load.check("a rollback")

	page.run("Scheduled snapshots")
	shows(t, page.run("Backup"), orders)
	page.done()

	page = readTutorial(d, "tutorial-cluster.md")
	page.run("Join", "ssh://root@node2", "unix://"+s.nodes[1].sock, "node1", s.addr(0))
	nodeID := node(t, s.nodes[1])
	shows(t, page.run("Spread a service", "node2", s.addr(1)), "\ntea\nrice\n")

	operations := readTutorial(d, "operations.md")
	shows(t, operations.run("Check"), "Default Address Pool: 10.88.128.0/17", "Base: 10.88.0.0/17", "Leader", "shop_web", "shop_data")
	operations.run("Backup", "/root/", "", "/backup/", "")
	s.losesNoRequest("8000", func() { shows(t, operations.run("Drain a node", "NODE", nodeID), "is drained") })
	operations.done("Restore", "Recover from a lost majority of managers", "Replace a manager", "Uninstall") // operations_test.go has the steps

	eventually(t, 5*time.Minute, "a scheduled snapshot is taken after a checkpoint", func() bool {
		_, list := d.call("GET", "/satl/v1/volumes/shop_data/snapshots", nil)
		if !strings.Contains(string(list), "daily") {
			time.Sleep(time.Second) // it takes minutes
			return false
		}
		return true
	})
	list, _ := d.satl("volume", "snapshots", "shop_data")
	shows(t, list, "daily")
	if log, _ := d.satl("service", "logs", "shop_db"); !strings.Contains(log, "checkpoint starting: immediate force wait") {
		t.Errorf("the command before a snapshot has not run:\n%s", log)
	}
	shows(t, page.run("Move the database", "node2", nodeID), "down for ")
	load.check("a move")
	if running := s.nodes[1].docker("ps", "--format", "{{.Names}}"); !strings.HasPrefix(running, "shop_db.1.") {
		t.Errorf("containers of the other node after the move: %s", running)
	}

	s.nodes[1].kill()
	shows(t, page.run("Lose a node", "node2", nodeID), orders)
	page.done()
}
