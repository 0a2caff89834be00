// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// Each service of notingProject notes its starts.
const notingProject = `name: shop
services:
  db:
    image: app:1
    command: [sh, -c, "echo db >>/data/starts; exec /app"]
    volumes: ["%[2]s:/data"]
    healthcheck: {test: [CMD, "true"], interval: 1s, timeout: 30s}
  migrate:
    image: app:1
    command: [sh, -c, "echo migrate%[1]d >>/data/starts"]
    volumes: ["%[2]s:/data"]
    depends_on: {db: {condition: service_healthy}}
  web:
    image: app:1
    command: [sh, -c, "echo web%[1]d >>/data/starts; exec /app"]
    volumes: ["%[2]s:/data"]
    depends_on: {db: {condition: service_started}, migrate: {condition: service_completed_successfully}}
`

// A project with a migration is deployed before and after an upgrade, which itself runs nothing again. The previous
// release's client and today's one work with both daemons.
func testUpgradeOfAProject(t *testing.T, release string) {
	s, data := harness.NewSite(t, 0), harness.ControlDir(t)
	s.Programs = release
	d := s.AddNode()
	file, starts := filepath.Join(d.Dir, "compose.yaml"), filepath.Join(data, "starts")
	up := func(client string, version int, want string) {
		t.Helper()
		harness.WriteFile(t, file, fmt.Sprintf(notingProject, version, data))
		harness.WriteFile(t, starts, "")
		out, stderr, err := d.Client(filepath.Join(client, "satl"), nil, "compose", "-f", file, "up")
		if err != nil {
			t.Fatalf("%v\n%s%s", err, out, stderr)
		}
		noted, err := os.ReadFile(filepath.Clean(starts))
		if got := strings.Join(strings.Fields(string(noted)), " "); err != nil || got != want {
			t.Errorf("%q have started, want %q: %v\n%s", got, want, err, out)
		}
	}
	up(release, 1, "db migrate1 web1")
	mixes := filepath.Base(release) == previousRelease
	if mixes {
		up(harness.Bin, 2, "migrate2 web2")
	}
	up(release, 3, "migrate3 web3")

	d.Term()
	d.Programs = ""
	d.Start()
	if mixes {
		up(release, 3, "")
	}
	up(harness.Bin, 3, "migrate3")
	up(harness.Bin, 4, "migrate4 web4")
	if mixes {
		up(release, 4, "")
		up(release, 5, "migrate5 web5")
	}
}

// notingJob has a healthcheck, which gives it a fact.
const notingJob = `  seed:
    image: app:1
    command: [sh, -c, "echo seed >>/data/starts"]
    volumes: ["%[2]s:/data"]
    healthcheck: {test: [CMD, "true"], interval: 1s, timeout: 30s}
    deploy: {mode: replicated-job}
`

// The releases write the facts of a project differently. That starts nothing, whichever client, manager and leader meet.
func testRedeployWithRelease(t *testing.T, release string) {
	s, data := harness.NewSite(t, 0), harness.ControlDir(t)
	s.Programs = release
	old := s.AddNode()
	s.Programs = ""
	today := s.AddNode()
	s.Join(1, "manager")
	file, starts := filepath.Join(old.Dir, "compose.yaml"), filepath.Join(data, "starts")
	run := func(client string, manager *harness.Daemon, command string) (started string) {
		t.Helper()
		harness.Eventually(t, time.Minute, "both managers have the last write", func() bool { return projectVersions(old) == projectVersions(today) })
		harness.WriteFile(t, starts, "")
		out, stderr, err := manager.Client(filepath.Join(client, "satl"), nil, strings.Fields(command)...)
		noted, readErr := os.ReadFile(filepath.Clean(starts))
		if err := errors.Join(err, readErr); err != nil {
			t.Fatalf("%s: %v\n%s%s", command, err, out, stderr)
		}
		return strings.Join(strings.Fields(string(noted)), " ")
	}
	expect := func(want, client string, manager *harness.Daemon, command string) {
		t.Helper()
		if got := run(client, manager, command); got != want {
			t.Errorf("%s of %s through %s: %q have started, want %q", command, client, manager.Dir, got, want)
		}
	}
	up := "compose -f " + file + " up"
	repeat := func() {
		t.Helper()
		tasks := today.Docker("service", "ps", "-q", "shop_db", "shop_web", "shop_seed")
		for _, manager := range []*harness.Daemon{old, today} {
			expect("", release, manager, up)
			expect("", harness.Bin, today, "service scale -d shop_db=1 shop_web=1 shop_migrate=1")
			for _, name := range []string{"shop_db", "shop_web", "shop_migrate"} {
				expect("", harness.Bin, today, "service update -d --label-add note=1 "+name)
				expect("", release, manager, "service rollback -d "+name)
			}
			expect("migrate1", harness.Bin, manager, up) // today's client repeats what has exited
		}
		if now := today.Docker("service", "ps", "-q", "shop_db", "shop_web", "shop_seed"); !slices.Equal(sortedFields(now), sortedFields(tasks)) {
			t.Errorf("the tasks were %s, and are %s", tasks, now)
		}
	}
	harness.WriteFile(t, file, fmt.Sprintf(notingProject+notingJob, 1, data))
	run(harness.Bin, today, up)
	repeat()

	id := harness.Node(t, old)
	today.Docker("node", "demote", id)
	s.Leader(0)
	harness.Eventually(t, time.Minute, "the release's node is a worker", func() bool {
		return old.Docker("info", "--format", "{{.Swarm.ControlAvailable}}") == "false"
	})
	today.Docker("node", "promote", id)
	harness.Eventually(t, time.Minute, "the release's node is a manager", func() bool {
		_, _, err := old.Try("node", "ls")
		return err == nil
	})
	repeat()
}

// projectVersions returns the versions of the project's services in a manager's store.
func projectVersions(manager *harness.Daemon) string {
	ids := sortedFields(manager.Docker("service", "ls", "-q"))
	if len(ids) == 0 {
		return ""
	}
	return manager.Docker(append([]string{"service", "inspect", "--format", "{{.Version.Index}}"}, ids...)...)
}

func sortedFields(text string) []string { return slices.Sorted(slices.Values(strings.Fields(text))) }
