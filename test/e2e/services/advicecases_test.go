// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"satld/api/satl"
	"satld/internal/model/remedy"
	"satld/test/e2e/internal/harness"
)

type settings = []remedy.Setting

const (
	published   = `ports: ["PORT:80"], `
	httpProbe   = `satl.health.http: /health, satl.health.http.port: "80"`
	quickProbe  = `healthcheck: {interval: 500ms, timeout: 30s, start_period: 5m, start_interval: 500ms}`
	maintenance = published + `volumes: ["DIR:/tmp"], ` // /tmp/bad outlasts the task
	controlled  = `volumes: ["DIR:/control:ro"], `
	// awaitGo takes too long on any machine until the test creates a file, and then still some seconds.
	awaitGo   = `until test -e /control/go; do sleep 1; done; sleep 4`
	slowStart = controlled + `command: [sh, -c, "` + awaitGo + `; exec /app"], `
)

// The slowest come first.
var brokenProjects = []brokenProject{
	{
		name: "readylimit", settings: settings{remedy.ReadyStartLimit}, says: "raise its start limit",
		web: `{` + slowStart + `labels: {satl.ready.tcp: "80", satl.ready.interval: 500ms, satl.ready.start-limit: 1s}}`,
		cured: func(p *adviceProject) {
			p.awaitAdvice("of its start limit of 3m") // a rollout adds a minute
			startsSlowly(p)
		},
	},
	{
		name: "files", settings: settings{remedy.OpenFiles}, says: "leaks files", linux: "jails refuse ulimits",
		web: `{ulimits: {nofile: {soft: 32, hard: 32}}, command: [sh, -c, "exec tail -n0 -f $$(yes /app | head -50)"]}`,
		cured: func(p *adviceProject) {
			harness.Eventually(p.T, time.Minute, "all files are open", func() bool {
				out, code := p.compose("exec", "web", "ls", "/proc/1/fd")
				return code == 0 && len(strings.Fields(out)) > 50
			})
		},
	},
	{
		name: "few", settings: settings{remedy.Replicas}, says: "or add tasks",
		web: `{` + controlled + `scale: 1, deploy: {labels: {satl.preset: production, satl.dns.not-ready: "true"}},
			healthcheck: {test: "test ! -e /control/slow || test $$(/app -lookup tasks.web | wc -w) = 2 || sleep 4", interval: 500ms, timeout: 3s, retries: 1}}`,
		provoke: slowDown,
		cured: func(p *adviceProject) {
			p.await("two tasks serve", func(d satl.Diagnosis) bool { return d.Serving == 2 })
		},
	},
	{
		name: "cpu", settings: settings{remedy.CPULimit}, says: "caught in a loop", linux: "the task reads its limit from its cgroup",
		web: `{cpus: 0.1, healthcheck: {test: "test -e /tmp/done || sleep 100", interval: 1s, timeout: 3s, start_period: 5m, start_interval: 1s},
			command: [sh, -c, "while grep -qs '^10000\\b' /sys/fs/cgroup/cpu.max /sys/fs/cgroup/cpu/cpu.cfs_quota_us; do i=0; while test $$i -lt 9999; do i=$$((i+1)); done; done; touch /tmp/done; exec /app"]}`,
	},
	{
		name: "memory", settings: settings{remedy.MemoryLimit}, says: "or raise the limit", linux: "rctl needs a setting of the loader",
		web: `{mem_limit: 32M, restart: always, command: [sh, -c, "dd if=/dev/zero of=/dev/null bs=40M count=1 && exec /app"], labels: {` + httpProbe + `}, ` + quickProbe + `}`,
	},
	{
		name: "lock", settings: settings{remedy.UpdateOrder}, says: "as with a lock",
		before: `{environment: {V: "1"}}`,
		web: `{environment: {V: "2"}, volumes: ["DIR:/data"], deploy: {update_config: {order: start-first}}, labels: {` + httpProbe + `}, ` + quickProbe + `,
			command: [sh, -c, "mkdir /data/lock || exit 1; trap 'rmdir /data/lock; exit' TERM; /app & wait"], stop_grace_period: 1m}`,
		cured: func(p *adviceProject) {
			p.await("the new version serves", func(d satl.Diagnosis) bool {
				return d.State == satl.Healthy && d.Rollout != nil && d.Rollout.State == "completed"
			})
		},
	},
	{
		name: "longjob", settings: settings{remedy.ReplaceAfter}, says: "works on a long job",
		web: `{` + controlled + `command: [sh, -c, "until test -e /control/go; do sleep 0.2; done; sleep 2; touch /tmp/busy; sleep 8; rm /tmp/busy; touch /tmp/done; exec sleep 1000"],
			healthcheck: {test: "test ! -e /tmp/busy", interval: 500ms, timeout: 30s, retries: 1}, restart: always}`,
		provoke: func(p *adviceProject) {
			p.await("it serves", isHealthy)
			harness.Touch(p.T, p.dir, "go")
		},
		cured: func(p *adviceProject) {
			harness.Eventually(p.T, time.Minute, "a job completes", func() bool {
				_, code := p.compose("exec", "web", "test", "-e", "/tmp/done")
				return code == 0
			})
		},
	},
	{
		name: "period", settings: settings{remedy.StartPeriod}, says: "raise its start period", cured: startsSlowly,
		web: `{` + slowStart + `healthcheck: {test: "/app -probe http://127.0.0.1/", interval: 500ms, timeout: 30s, retries: 1, start_period: 1s, start_interval: 500ms}}`,
	},
	{
		name: "limit", settings: settings{remedy.StartLimit}, says: "raise its start limit", cured: startsSlowly,
		web: `{` + slowStart + `labels: {` + httpProbe + `, satl.health.start-limit: 1s}, healthcheck: {interval: 500ms, timeout: 30s}}`,
	},
	{
		name: "peers", settings: settings{remedy.NotReady}, says: "they cannot meet",
		web: `{environment: {PEERS: tasks.web}, deploy: {replicas: 2},
			healthcheck: {test: "test $$(/app -lookup tasks.web | wc -w) = 2", timeout: 30s, start_period: 5m, start_interval: 1s}}`,
	},
	{
		name: "nocurl", settings: settings{remedy.ProbeTCP}, says: "at least probe its port",
		web: `{healthcheck: {test: [CMD, curl, "http://localhost/"], start_period: 5m, start_interval: 500ms}}`,
	},
	{
		name: "readycurl", settings: settings{remedy.ReadyTCP}, says: "at least probe its port",
		web: `{labels: {satl.ready.cmd: "nocurl http://localhost/", satl.ready.interval: 500ms}}`,
	},
	{
		name: "target", settings: settings{remedy.Ports}, says: "use its port 80", cured: isReached,
		web: `{ports: ["PORT:8000"], labels: {satl.health.http: /health}, ` + quickProbe + `}`,
	},
	{
		name: "targets", settings: settings{remedy.Ports, remedy.ProbePort, remedy.ReadyPort}, says: "use its port 80", cured: isReached,
		web: `{ports: ["PORT:8000"], ` + quickProbe + `,
			labels: {satl.health.http: /health, satl.health.http.port: "8000", satl.ready.http: /, satl.ready.http.port: "8000", satl.ready.interval: 500ms}}`,
	},
	{
		name: "alias", settings: settings{remedy.ProbePort}, says: "use its port 80",
		web: `{labels: {satl.health.http: /health, satl.health.port: "8000"}, ` + quickProbe + `}`,
	},
	{
		name: "route", settings: settings{remedy.RoutePort}, says: "use its port 80",
		web: `{labels: {satl.route: "http://advice.test", satl.route.port: "8000", satl.health.http: /health}, ` + quickProbe + `}`,
	},
	{name: "unprobed", settings: settings{remedy.Ports}, says: "use its port 80", cured: isReached, web: `{ports: ["PORT:8000"]}`},
	{name: "noprobe", settings: settings{remedy.ProbeTCP}, says: "at least probe its port", web: `{` + published + `}`},
	{name: "worker", settings: settings{remedy.NoProbe}, says: "If it needs none", web: `{command: [sleep, "1000"]}`},
	{
		name: "status", settings: settings{remedy.ProbePass}, says: "or let it pass",
		web: `{labels: {satl.health.http: /, satl.health.http.port: "80", satl.health.http.pass: "204"}, ` + quickProbe + `}`,
	},
	{
		name: "redirect", settings: settings{remedy.ProbePass, remedy.ReadyPass}, says: "If the redirect is what should pass",
		web: `{labels: {satl.health.http: /client, satl.health.http.port: "80", satl.ready.http: /, satl.ready.http.port: "80", satl.ready.interval: 500ms}, ` + quickProbe + `}`,
	},
	{
		name: "requires", settings: settings{remedy.Requires}, says: "correct the name, or drop it",
		arrange: func(p *adviceProject) {
			merge(p.file, p.parse(`services: {db: {image: "app:1", stop_grace_period: 1s}}`))
		},
		web: `{labels: {` + httpProbe + `, satl.health.requires: "db,cahce"}, ` + quickProbe + `}`,
	},
	{name: "ends", settings: settings{remedy.NoRestart}, says: "If it is meant to end", web: `{command: ["true"], deploy: {restart_policy: {condition: any}}}`},
	{
		name: "crowded", settings: settings{remedy.ReplicasPerNode}, says: "allow more on each",
		web: `{deploy: {replicas: 2, placement: {max_replicas_per_node: 1}}}`,
	},
	{
		name: "timeout", settings: settings{remedy.JobTimeout}, says: "If it needs more time",
		web:   `{` + controlled + `command: [sh, -c, "` + awaitGo + `"], deploy: {mode: replicated-job, update_config: null, labels: {satl.job.timeout: 1s}}}`,
		cured: completes,
	},
	{
		name: "overdue", settings: settings{remedy.JobOverdue}, says: "If it needs this long",
		web: `{` + controlled + `command: [sh, -c, "` + awaitGo + `"], deploy: {mode: replicated-job, update_config: null, labels: {satl.job.overdue-after: 1s}}}`,
		cured: func(p *adviceProject) {
			p.await("it is not overdue", func(d satl.Diagnosis) bool { return !d.State.Broken() })
			completes(p)
		},
	},
	{
		name: "owner", settings: settings{remedy.User}, says: "Run it as the owner",
		arrange: func(p *adviceProject) { p.mkdir("data", 1234) },
		web:     `{user: "999", volumes: ["./data:/data"], command: [sh, -c, "touch /data/file && exec /app"], labels: {` + httpProbe + `}, ` + quickProbe + `}`,
	},

	// A maintenance mode fails the probe, and only a page of the application can end it.
	{
		name: "withdrawn", settings: settings{remedy.FailOpen}, says: "To reach it anyway", provoke: beginMaintenance, cured: answers,
		web: `{` + maintenance + `labels: {` + httpProbe + `, satl.health.action: unroute}, ` + quickProbe + `}`,
	},
	{
		name: "replaced", settings: settings{remedy.ProbeAction}, says: "let its probe only report", provoke: beginMaintenance, cured: answers,
		web: `{` + maintenance + `healthcheck: {test: "/app -probe http://127.0.0.1/health", interval: 500ms, timeout: 30s, start_period: 5m, start_interval: 500ms}, ` + plain + `}`,
	},
	{
		name: "unready", settings: settings{remedy.NoProbe}, says: "To reach it anyway", cured: answers,
		arrange: func(p *adviceProject) { harness.Touch(p.T, p.dir, "bad") },
		web:     `{` + maintenance + `labels: {satl.health.tcp: "80", satl.ready.http: /ready, satl.ready.interval: 500ms}, ` + quickProbe + `}`,
	},

	// Warnings of a deploy.
	{
		name: "inherit", settings: settings{remedy.ProbeInherit}, says: "has no healthcheck", warns: true,
		arrange: imageWith("HEALTHCHECK CMD true"), web: `{` + published + `image: "inherit:1", ` + plain + `}`,
	},
	{
		name: "http", settings: settings{remedy.ProbeHTTP, remedy.ProbePort}, says: "has no healthcheck", warns: true,
		arrange: imageWith("LABEL io.daemonless.healthcheck-url=http://localhost/health"), web: `{` + published + `image: "http:1"}`,
	},
	{
		name: "https", settings: settings{remedy.ProbeHTTPS, remedy.ProbePort}, says: "has no healthcheck", warns: true,
		arrange: imageWith("LABEL io.daemonless.healthcheck-url=https://localhost/health"), web: `{` + published + `image: "https:1"}`,
	},
	{
		name: "command", settings: settings{remedy.ProbeCommand}, says: "has no healthcheck", warns: true,
		arrange: imageWith(`LABEL io.daemonless.healthcheck-url="test -e /app"`), web: `{` + published + `image: "command:1"}`,
	},
	{
		name: "update", settings: settings{remedy.UpdateMonitor}, says: "update monitor", warns: true,
		web: `{healthcheck: {test: "true"}}`,
	},
	{
		name: "rollback", settings: settings{remedy.RollbackMonitor}, says: "rollback monitor", warns: true,
		web: `{healthcheck: {test: "true"}, deploy: {rollback_config: {monitor: 1s}}}`,
	},
	{
		name: "window", settings: settings{remedy.RestartWindow}, says: "restarts may never stop", warns: true,
		web: `{deploy: {restart_policy: {delay: 5s, max_attempts: 3, window: 10s}}}`,
	},
	{
		name: "shared", settings: settings{remedy.UpdateOrder, remedy.RollbackOrder}, says: "damages most databases", warns: true,
		web: `{volumes: ["DIR:/data/db"], deploy: {update_config: {order: start-first}, rollback_config: {order: start-first}}}`,
	},
}

// plain gives a service the probe of one from `service create`.
const plain = "deploy: {labels: {satl.preset: none}}"

// imageWith makes an image with the project's name from app:1 and an instruction.
func imageWith(instruction string) func(*adviceProject) {
	return func(p *adviceProject) {
		id := p.Docker("create", "app:1")
		p.Docker("commit", "--change", instruction, id, p.name+":1")
		p.Docker("rm", id)
	}
}

func beginMaintenance(p *adviceProject) {
	p.await("it serves", isHealthy)
	harness.Touch(p.T, p.dir, "bad")
}

func isReached(p *adviceProject) {
	harness.Eventually(p.T, time.Minute, "the published port answers", func() bool {
		_, err := harness.Fetch(fmt.Sprintf("http://127.0.0.1:%d/", p.port))
		return err == nil
	})
}

// answers waits until a client gets a page, although the probe still fails.
func answers(p *adviceProject) {
	isReached(p)
	if _, err := os.Stat(filepath.Join(p.dir, "bad")); err != nil {
		p.T.Errorf("the maintenance has ended: %v", err)
	}
}

func completes(p *adviceProject) {
	harness.Touch(p.T, p.dir, "go")
	p.await("the job completes", func(d satl.Diagnosis) bool { return d.Summary == "completed" })
}

// startsSlowly lets a task with slowStart go on.
func startsSlowly(p *adviceProject) {
	harness.Touch(p.T, p.dir, "go")
	p.await("it has started", isHealthy)
}

func slowDown(p *adviceProject) {
	p.await("it serves", isHealthy)
	harness.Touch(p.T, p.dir, "slow")
}

func isHealthy(d satl.Diagnosis) bool { return d.State == satl.Healthy }
