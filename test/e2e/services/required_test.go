// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"maps"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// Ten replicas outlast outages of PostgreSQL, which runs on another node and shares no network with them. So
// does a service that asks the database only in its readiness probe. See docs/reference/health/required-services.md.
func TestDatabaseOutage(t *testing.T) {
	harness.RequireTunnels(t)
	harness.Parallel(t)
	const replicas, interval = 10, time.Second
	s := harness.NewSite(t, 3)
	archive, err := harness.PostgresImage()
	harness.SkipWithoutPackages(t, err)
	manager, dbNode, webNode := s.Nodes[0], s.Nodes[1], s.Nodes[2]
	dbNode.Docker("load", "-q", "-i", archive)
	manager.Docker("swarm", "init")
	s.Join(1, "worker")
	s.Join(2, "worker")
	create := func(name string, on *harness.Daemon, args ...string) {
		t.Helper()
		args = slices.Concat([]string{"service", "create", "-d", "--no-resolve-image", "--name", name, "--constraint", "node.id==" + on.Docker("info", "-f", "{{.Swarm.NodeID}}")}, args)
		if out, code := manager.Satl(args...); code != 0 {
			t.Fatalf("satl %q: %s", args, out)
		}
	}
	asksDB := "/db?at=" + s.Addr(1) + ":5432"
	create("web", webNode, "--replicas", "10", "-p", "8080:80", "--health-requires", "db", "--health-http", asksDB,
		"--health-interval", interval.String(), "--health-timeout", "3s", "--health-retries", "2", "--restart-max-attempts", "1", "--restart-delay", "0s", "app:1", "/app")
	create("api", webNode, "-p", "8081:80", "--health-http", "/health", "--health-interval", interval.String(), "--health-timeout", "10s",
		"--ready-http", asksDB, "--ready-interval", interval.String(), "--ready-timeout", "3s", "app:1", "/app")

	const excuse = "not counted: requires db, which has no serving task"
	awaitStatus := func(service string, n int, state, text string) {
		t.Helper()
		harness.Eventually(t, time.Minute, service+" is "+state+": "+text, func() bool {
			tasks, err := manager.TryTasks(service)
			return err == nil && n == len(slices.DeleteFunc(tasks, func(x harness.Task) bool { return x.Status.State != state || !strings.Contains(x.Status.Err, text) }))
		})
	}
	// Before the database exists, one slot crashes more often than its budget allows.
	for range 2 {
		awaitStatus("web", replicas, "starting", excuse)
		webNode.Docker("kill", webNode.Docker("ps", "-q", "--filter", "name=web.1\\."))
		awaitStatus("web", 1, "failed", excuse) // the slot's history keeps no more
	}
	// A node that is a jail gives System V IPC only on request.
	ipc := harness.BySystem(nil, []string{"--container-label", "satl.jail.sysvshm=new", "--container-label", "satl.jail.sysvsem=new"})
	create("db", dbNode, append(ipc, "--network", "host", "-e", "POSTGRES_PASSWORD=secret", "--health-cmd", "pg_isready -t 1 -h 127.0.0.1", "--health-action", "unroute",
		"--health-interval", "2s", "--health-timeout", "10s", "--health-retries", "5", "postgres:17")...)
	serving := func() map[string]int {
		answers := s.CountAnswers(s.Addr(2)+":8080", replicas)
		maps.Copy(answers, s.CountAnswers(s.Addr(2)+":8081", 1))
		maps.DeleteFunc(answers, func(body string, _ int) bool { return strings.HasPrefix(body, "error") })
		return answers
	}
	// The load takes turns of the round robin too, so one round may miss some tasks.
	awaitAll := func(limit time.Duration, what string) {
		t.Helper()
		answered := map[string]int{}
		harness.Eventually(t, limit, what, func() bool { maps.Copy(answered, serving()); return len(answered) == replicas+1 })
	}
	awaitAll(3*time.Minute, "all tasks serve")
	awaitStatus("web", replicas, "running", "")
	awaitStatus("db", 1, "running", "")
	before := webNode.Docker("ps", "-q", "--no-trunc")
	load := s.StartLoad(8080, 5*time.Second)

	// The database hangs while there is no manager. Its own probe notices that long after the others.
	pid := manager.Running("db")[0].Status.ContainerStatus.PID
	signal := func(sig syscall.Signal) {
		t.Helper()
		if err := syscall.Kill(pid, sig); err != nil {
			t.Fatal(err)
		}
	}
	outagesSeen := func() int {
		log, err := os.ReadFile(webNode.Log.Name())
		if err != nil {
			t.Fatal(err)
		}
		return strings.Count(string(log), "required service is down")
	}
	seen := outagesSeen()
	manager.Kill()
	hung := time.Now()
	signal(syscall.SIGSTOP)
	harness.Eventually(t, time.Minute, "all tasks are withdrawn", func() bool { return len(serving()) == 0 })
	harness.Eventually(t, 2*time.Minute, "their node excuses them", func() bool {
		return outagesSeen() >= seen+replicas
	})
	signal(syscall.SIGCONT)
	back := time.Now()
	awaitAll(time.Minute, "all tasks serve again")
	served := time.Now()
	t.Logf("the database hung for %v; all tasks served %v after it", back.Sub(hung), served.Sub(back))
	if served.Sub(back) > 2*interval+harness.Slack() {
		t.Errorf("all tasks served only %v after the database was back", served.Sub(back))
	}

	manager.Start()
	load.Down = [][]harness.Span{{{From: hung}}, {{From: hung}}, {{From: hung, To: served}}} // other nodes learn of the tasks by polls
	awaitStatus("web", replicas, "running", "")
	if up, _ := load.Finish(); len(up) > 0 {
		t.Errorf("%d requests failed while the database served; the first: %v", len(up), up[0])
	}
	if after := webNode.Docker("ps", "-q", "--no-trunc"); after != before {
		t.Errorf("tasks were replaced:\n%s\nbecame\n%s", before, after)
	}
	manager.Refused("db requires web requires db", "service", "update", "-d", "--label-add", "satl.health.requires=web", "db")
}
