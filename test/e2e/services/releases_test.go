// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// In releasedStack, web crashes if its version begins with "bad". Its rollback_config leaves the order to satld.
const releasedStack = `services:
  web:
    image: app:1
    command: [sh, -c, "case $$V in bad*) exit 3;; esac; exec /app"]
    environment: {V: "%[1]s"}
    ports: ["8080:80"]
    labels: {satl.health.http: /health}
    healthcheck: {start_period: 1m, start_interval: 100ms, timeout: 30s}
    deploy:
      update_config: {order: start-first, failure_action: rollback, monitor: 100ms}
      rollback_config: {monitor: 100ms}
  worker: &worker
    image: app:1
    environment: {V: "%[1]s"}
    deploy: {update_config: {monitor: 100ms}, rollback_config: {monitor: 100ms}}
  migrate: &job
    image: app:1
    command: [sh, -c, "echo %[1]s >>/data/runs"]
    volumes: ["%[2]s:/data"]
    deploy: {mode: replicated-job, restart_policy: {condition: none}}
  %[3]s
`

// expectVersion waits until each service has one task, with a version in its variable V.
func expectVersion(d *harness.Daemon, version string, services ...string) {
	d.T.Helper()
	for _, name := range services {
		if env := d.Service(name).Spec.TaskTemplate.ContainerSpec.Env; env[0] != "V="+version {
			d.T.Fatalf("%s has %s, want version %s", name, env, version)
		}
		harness.Eventually(d.T, time.Minute, name+" runs version "+version, func() bool {
			tasks := d.Running(name)
			if len(tasks) != 1 {
				return false
			}
			var task swarm.Task
			d.MustCall(http.MethodGet, "/tasks/"+tasks[0].ID, nil, &task)
			return task.Spec.ContainerSpec.Env[0] == "V="+version
		})
	}
}

func expectRuns(t *testing.T, dir, want string) {
	t.Helper()
	runs, err := os.ReadFile(filepath.Clean(filepath.Join(dir, "runs")))
	if got := strings.Join(strings.Fields(string(runs)), " "); err != nil || got != want {
		t.Fatalf("jobs have run with the versions %q, want %q: %v", got, want, err)
	}
}

// A stack moves between releases as a whole, runs no job on its way back, and loses no request.
func TestReleasesUnderLoad(t *testing.T) {
	harness.RequireTunnels(t)
	harness.Parallel(t)
	site, data := harness.NewSite(t, 2), harness.ControlDir(t)
	site.Join(1, "manager")
	d := site.Nodes[1] // it forwards to the leader
	deploy := func(version, more string) string {
		file := filepath.Join(d.Dir, version+".yaml")
		harness.WriteFile(t, file, fmt.Sprintf(releasedStack, version, data, more))
		return "stack deploy shop --prune --detach=false --resolve-image never -c " + file
	}
	const jobs = "seed: *job\n  report: {<<: *job, deploy: {mode: replicated-job, labels: {satl.schedule: '0 0 29 2 *'}}}"
	both := []string{"shop_web", "shop_worker"}
	d.ExpectSatl(1, "stack shop not found", "stack rollback shop")
	d.ExpectSatl(0, "", deploy("1", jobs))
	d.ExpectSatl(0, "unchanged", deploy("1", jobs)+" --atomic")
	d.ExpectSatl(0, "stack shop: release 1, completed", "status shop")
	d.ExpectSatl(1, "no earlier release that completed", "stack rollback shop")
	d.ExpectSatl(1, "has no release 7", "stack rollback --to 7 shop")
	d.ExpectSatl(0, "Would update job shop_report without running it\n  command\nWould run job shop_seed", deploy("2", jobs)+" --dry-run")
	load := site.StartLoad(8080, testutil.Scaled(10*time.Second))

	d.ExpectSatl(1, "rolled back", deploy("bad2", "cache: *worker"))
	expectVersion(d, "bad2", "shop_worker")
	d.ExpectSatl(1, "stack shop is half released", "status")
	d.ExpectSatl(1, "stack shop is half released", "status shop")
	d.ExpectSatl(0, "", "status shop_worker")
	d.ExpectSatl(0, "web, worker: environment ~V; report, seed: removed", "stack versions shop")
	d.ExpectSatl(0, "Removing service shop_cache\nStack shop is back at release 1", "stack rollback shop")
	expectVersion(d, "1", both...)
	d.ExpectSatl(0, "shop_seed: healthy", "status shop")

	d.ExpectSatl(0, "", deploy("3", ""))
	d.ExpectSatl(0, "back at release 1", "stack rollback --to 1 shop")
	expectVersion(d, "1", both...)
	expectRuns(t, data, "1 1 bad2 3")

	d.ExpectSatl(1, "the stack was rolled back", deploy("bad4", "")+" --atomic")
	expectVersion(d, "1", both...)
	d.ExpectSatl(0, "", "status shop")

	// The loser of two deploys must not roll the winner back.
	var wg sync.WaitGroup
	codes := make([]int, 2)
	for i, node := range site.Nodes {
		args := strings.Fields(deploy(fmt.Sprint("race", i), "") + " --atomic")
		wg.Go(func() { _, codes[i] = node.Satl(args...) })
	}
	wg.Wait()
	winner := slices.Index([]string{"V=race0", "V=race1"}, d.Service("shop_web").Spec.TaskTemplate.ContainerSpec.Env[0])
	if winner < 0 || codes[winner] != 0 {
		t.Fatalf("deploy %d has won, and the exit codes are %v", winner, codes)
	}
	expectVersion(d, fmt.Sprint("race", winner), both...)
	if failed, _ := load.Finish(); len(failed) > 0 {
		t.Errorf("requests have failed: %v", failed)
	}
	d.ExpectSatl(0, "", "stack rm --detach=false shop")
	d.ExpectSatl(1, "stack shop not found", "stack versions shop")
}

// In releasedProject, the migration is a service, and web is deployed after its end.
const releasedProject = `name: shop
services:
  migrate:
    image: app:1
    command: [sh, -c, "echo %[1]s >>/data/runs; %[3]s"]
    volumes: ["%[2]s:/data"]
    stop_grace_period: 100ms
  worker: &worker
    image: app:1
    environment: {V: "%[1]s"}
    deploy: {update_config: {monitor: 100ms}, rollback_config: {monitor: 100ms}}
  web:
    <<: *worker
    depends_on: {migrate: {condition: service_completed_successfully}}
`

func TestReleasesOfAProject(t *testing.T) {
	harness.Parallel(t)
	d, data := harness.NewSite(t, 1).Nodes[0], harness.ControlDir(t)
	file := filepath.Join(d.Dir, "compose.yaml")
	up := func(version, migration string) string {
		harness.WriteFile(t, file, fmt.Sprintf(releasedProject, version, data, migration))
		return "compose -f " + file + " up --resolve-image never"
	}
	both := []string{"shop_web", "shop_worker"}
	d.ExpectSatl(0, "", up("1", "true"))
	d.ExpectSatl(1, "the stack was rolled back", up("2", "exit 3")+" --atomic")
	expectVersion(d, "1", both...)

	_, kill := d.Background(filepath.Join(harness.Bin, "satl"), strings.Fields(up("3", "touch /data/began; until test -e /data/go; do usleep 50000; done; echo ended >>/data/runs"))...)
	harness.Eventually(t, time.Minute, "the migration runs", func() bool {
		_, err := os.Stat(filepath.Join(data, "began"))
		return err == nil
	})
	kill()
	d.Background(filepath.Join(harness.Bin, "satl"), strings.Fields(up("4", "true"))...)
	harness.Eventually(t, time.Minute, "the next migration waits", func() bool {
		out, _ := d.Satl("status", "shop_migrate")
		return strings.Contains(out, "waits until the previous run has ended")
	})
	harness.WriteFile(t, filepath.Join(data, "go"), "")
	harness.Eventually(t, time.Minute, "the deploy reaches web", func() bool {
		return slices.Contains(d.Service("shop_web").Spec.TaskTemplate.ContainerSpec.Env, "V=4")
	})
	d.ExpectSatl(0, "", up("4", "true"))
	d.ExpectSatl(0, "", up("4", "true"))
	d.ExpectSatl(0, "5,completed\n4,superseded\n3,completed\n2,failed\n1,completed", "compose -f "+file+" versions --format {{.Number}},{{.Outcome}}")
	d.ExpectSatl(0, "shop_migrate is left as it is", "compose -f "+file+" rollback")
	expectVersion(d, "1", both...)
	expectRuns(t, data, "1 2 3 ended 4 4 4") // once for each up, and not for the rollback
	d.ExpectSatl(0, "stack shop: release 6, completed", "status shop")
}

// Neither later deploys nor pruning take the image, config and network of a service that a failed release has removed.
func TestRollbackAfterPruning(t *testing.T) {
	harness.Parallel(t)
	d := harness.NewSite(t, 1).Nodes[0]
	deploy := func(config, service string) string {
		file := filepath.Join(d.Dir, "stack.yaml")
		harness.WriteFile(t, filepath.Join(d.Dir, "config"), config)
		harness.WriteFile(t, file, "configs: {c: {file: config}}\nnetworks: {own: {}}\nservices:\n  "+service)
		return "stack deploy shop --prune --detach=false --resolve-image never -c " + file
	}
	const working = `old: {image: "app:2", environment: {V: "1"}, configs: [c], networks: [own], deploy: {update_config: {monitor: 100ms}}}`
	d.ExpectSatl(0, "", deploy("one", working))
	const broken = `new: {image: "app:1", command: [sh, -c, exit 3], configs: [c], deploy: {restart_policy: {condition: none}}}`
	d.ExpectSatl(1, "Removing service shop_old", deploy("two", broken))
	harness.Eventually(t, time.Minute, "the old container is gone", func() bool { return d.Docker("ps", "-aq", "-f", "name=shop_old") == "" })
	d.ExpectSatl(1, "exit code 3", deploy("three", broken))
	d.ExpectSatl(0, "", "system prune -af")
	d.ExpectSatl(0, "back at release 1", "stack rollback shop")
	expectVersion(d, "1", "shop_old")

	// Release 2 is not the target, so only deploys spare its config.
	d.ExpectSatl(0, "", deploy("one", working))
	d.ExpectSatl(0, "", "config rm shop_c.v2")
	d.ExpectSatl(1, "config not found: shop_c.v2", "stack rollback --to 2 shop")
	d.ExpectSatl(0, "release 4, completed", "status shop")
}
