// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"satld/test/testutil"
)

// tutorial runs the commands of a page in docs/ as a user would: section by section, in one
// directory.
type tutorial struct {
	t        *testing.T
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
	t := &tutorial{t: d.t, dir: filepath.Join(d.dir, "tutorial"), sections: map[string][]string{}, env: append(os.Environ(),
		"PATH="+bin+":"+os.Getenv("PATH"), "SATL_HOST="+d.sock, "DOCKER_CONFIG="+filepath.Join(d.dir, "docker-config"))}
	if err := os.Mkdir(t.dir, 0o755); err != nil {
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
	ctx, cancel := context.WithTimeout(p.t.Context(), testutil.Scaled(time.Minute))
	defer cancel()
	const functions = ".functions"
	cmd := exec.CommandContext(ctx, "bash", "-exc", "[ ! -e "+functions+" ] || . ./"+functions+"\n"+
		strings.NewReplacer(replace...).Replace(blocks[0])+"\ndeclare -f >"+functions)
	cmd.Dir, cmd.Env = p.dir, p.env
	begun := time.Now()
	out, err := cmd.CombinedOutput()
	p.t.Logf("%s: %.1f s", title, time.Since(begun).Seconds())
	if err != nil {
		p.t.Fatalf("the commands of section %q: %v\n%s", title, errors.Join(err, ctx.Err()), out)
	}
	return string(out)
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
// docs/tutorial-database.md.
func TestDatabaseTutorial(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2)
	archive, err := postgresImage()
	skipWithoutPackages(t, err)
	d := s.nodes[0]
	d.docker("load", "-q", "-i", archive)
	page := readTutorial(d, "tutorial-database.md")
	page.run("Deploy")
	s.join(1, "worker") // only now, so that the database is on the first node
	password, err := os.ReadFile(filepath.Join(page.dir, "password.txt"))
	if err != nil {
		t.Fatal(err)
	}
	load := startRowLoad(s, strings.TrimSpace(string(password)))
	shows := func(output string, want ...string) {
		t.Helper()
		for _, text := range want {
			if !strings.Contains(output, text) {
				t.Errorf("the commands do not show %q:\n%s", text, output)
			}
		}
	}
	const orders = " item \n------\n tea\n rice\n(2 rows)\n"
	shows(page.run("Crash"), orders)
	load.check("a crash of the database")
	d.kill()
	load.check("a crash of the daemon")
	d.start()
	load.check("the next daemon has started")
	shows(page.run("Update"), " 200\n")
	load.check("an update")

	_, before := load.position()
	shows(page.next("Snapshot and rollback"), "before-cleanup\n", "DELETE 2\n")
	after, _ := load.position()
	load.more("the snapshot")
	shows(page.next("Snapshot and rollback"), orders)
	load.rolledBack(before, after)
	load.check("a rollback")

	page.run("Scheduled snapshots")
	shows(page.run("Backup"), orders)
	eventually(t, 5*time.Minute, "a scheduled snapshot is taken after a checkpoint", func() bool {
		_, list := d.call("GET", "/satl/v1/volumes/shop_data/snapshots", nil)
		if !strings.Contains(string(list), "daily") {
			time.Sleep(time.Second) // it takes minutes
			return false
		}
		return true
	})
	list, _ := d.satl("volume", "snapshots", "shop_data")
	shows(list, "daily")
	if log, _ := d.satl("service", "logs", "shop_db"); !strings.Contains(log, "checkpoint starting: immediate force wait") {
		t.Errorf("the command before a snapshot has not run:\n%s", log)
	}
	nodeID := s.nodes[1].docker("info", "--format", "{{.Swarm.NodeID}}")
	shows(page.run("Move to another node", "node2", nodeID), "down for ")
	load.check("a move")
	if running := s.nodes[1].docker("ps", "--format", "{{.Names}}"); !strings.HasPrefix(running, "shop_db.1.") {
		t.Errorf("containers of the other node after the move: %s", running)
	}

	s.nodes[1].kill()
	shows(page.run("Lose a node", "node2", nodeID), orders)
	for title := range page.sections {
		t.Errorf("the commands of section %q were not tested", title)
	}
}
