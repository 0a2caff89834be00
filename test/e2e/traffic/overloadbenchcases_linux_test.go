// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"time"

	"satld/test/e2e/internal/harness"
)

// overloadCase is an event in the life of a service.
type overloadCase struct {
	name, text string
	server     overloadServer
	replicas   int
	flags      []string // of service create, for all contenders
	probe      []string // the same for the plain service and the project
	load       overloadLoad
	event      overloadEvent
	goal       overloadGoal // of the project, besides a small loss

	haproxy      bool // HAProxy is a contender too
	fromCreation bool // the load begins when the service is created, and not when it serves
	ownNodes     bool // the contenders do not share a node
}

var (
	httpProbe    = []string{harness.ProbePath}
	commandProbe = []string{"--health-cmd=wget -qO /dev/null http://127.0.0.1/health"}
	dataVolume   = []string{"--mount=type=volume,source={{.Service.Name}},target=/data"}
)

var allOverloadCases = []overloadCase{
	// Busy services.
	{
		name: "spike", text: "60 s at 120 %", haproxy: true, goal: matchesHAProxy,
		server: modelServer(), replicas: 3, probe: httpProbe, load: spike(0.7, 1.2),
	},
	{
		name: "gunicorn", text: "120 % with gunicorn", haproxy: true, goal: matchesHAProxy,
		server: busyGunicorn, replicas: 3, probe: httpProbe, load: spike(0.7, 1.2),
	},
	{
		name: "kept", text: "120 % with keep-alive", haproxy: true, goal: matchesHAProxy,
		server: modelServer("-keep-alive"), replicas: 3, probe: httpProbe, load: spike(0.7, 1.2).keeping(300),
	},
	{
		name: "command", text: "120 % with wget as the probe",
		server: modelServer(), replicas: 3, probe: commandProbe, load: spike(0.7, 1.2),
	},
	{
		name: "flood", text: "60 s at 200 %", haproxy: true, goal: matchesHAProxy,
		server: modelServer(), replicas: 3, flags: []string{"--sysctl=net.core.somaxconn=64"}, probe: httpProbe, load: spike(0.7, 2),
	},
	{
		name: "backlog", text: "200 %, unbounded queue", haproxy: true,
		server: modelServer(), replicas: 3, probe: httpProbe, load: spike(0.7, 2),
	},
	{
		name: "shedding", text: "200 %, shed with 503", haproxy: true, goal: matchesHAProxy,
		server: modelServer("-keep-alive", "-shed-above=4"), replicas: 3, probe: httpProbe, load: spike(0.7, 2),
	},
	{
		name: "crash", text: "80 %, and one task dies", haproxy: true, goal: matchesHAProxy,
		server: modelServer(), replicas: 3, probe: httpProbe, load: spike(0.8, 0.8), event: after(calmTime, killTask),
	},
	{
		name: "update", text: "an update at 75 %", haproxy: true, goal: matchesHAProxy,
		server: modelServer(), replicas: 3, probe: httpProbe, load: spike(0.75, 0.75), event: after(calmTime, release("good")),
	},
	{
		name: "spike-release", text: "a good release after 20 s at 120 %", goal: completes,
		server: modelServer(), replicas: 3, probe: httpProbe, load: spike(0.7, 1.2), event: after(calmTime+20*time.Second, release("good")),
	},
	{
		name: "deadlock", text: "one task is deadlocked", haproxy: true, goal: reaches(98),
		server: modelServer(), replicas: 3, probe: httpProbe, load: spike(0.7, 0.7), event: after(calmTime, inTasks(1, "touch /tmp/locked")),
	},
	{
		name: "burst", text: "5 s at 500 %",
		server: modelServer(), replicas: 3, probe: commandProbe, load: burst(0.7, 5, 5*time.Second),
	},
	{
		name: "own-timeout", text: "120 %, and wget gives up after 2 s",
		server: modelServer(), replicas: 3, probe: []string{"--health-cmd=timeout 2 wget -qO /dev/null http://127.0.0.1/health"}, load: spike(0.7, 1.2),
	},
	{
		name: "slow-task", text: "one task needs 4 s more for everything",
		server: modelServer(), replicas: 3, probe: httpProbe, load: spike(0.7, 0.7), event: after(calmTime, inTasks(1, "touch /tmp/thrashing")),
	},
	{
		name: "all-locked", text: "all tasks are deadlocked at 70 %",
		server: modelServer(), replicas: 3, probe: httpProbe, load: spike(0.7, 0.7), event: after(calmTime, inTasks(3, "touch /tmp/locked")),
	},

	// Broken sites.
	{
		name: "stuck-503", text: "all tasks answer 503 until a restart",
		server: gunicornShop, replicas: 2, probe: httpProbe, load: fewVisitors, event: inTasks(2, "touch /tmp/unavailable"),
	},
	{
		name: "half-errors", text: "all tasks answer 500 half of the time",
		server: gunicornShop, replicas: 2, probe: httpProbe, load: fewVisitors, event: inTasks(2, "touch /tmp/flaky"),
	},
	{
		name: "pause", text: "all tasks hang for 20 s",
		server: phpSite(time.Minute), replicas: 2, probe: commandProbe, load: fewVisitors,
		event: inTasks(2, "touch /tmp/locked; (sleep 20; rm /tmp/locked) >/dev/null 2>&1 &"),
	},
	{
		name: "crash-loop", text: "a site crashes every 30 s",
		server: gunicornShop, replicas: 1, flags: []string{"--env=RELEASE=crashes"}, probe: httpProbe, load: fewVisitors, fromCreation: true,
	},
	{
		name: "leak", text: "all tasks answer 500 after 5 s",
		server: gunicornShop, replicas: 2, probe: httpProbe, load: fewVisitors, event: inTasks(2, "touch /tmp/leaked"),
	},
	{
		name: "php-504", text: "php-fpm hangs; 504 after 8 s",
		server: phpSite(8 * time.Second), replicas: 2, probe: httpProbe, load: fewVisitors, event: inTasks(2, "touch /tmp/locked"),
	},
	{
		name: "static", text: "only static files answer",
		server: phpSite(time.Minute), replicas: 2, probe: httpProbe, load: fewVisitors.beside("/static/"), event: inTasks(2, "touch /tmp/locked"),
	},
	{
		name: "release-leaks", text: "a release passes once, then leaks", goal: rollsBack,
		server: gunicornShop, replicas: 2, probe: httpProbe, load: fewVisitors, event: release("leaks"),
	},
	{
		name: "release-crashes", text: "a release crashes after 30 s", goal: namesDeploy,
		server: gunicornShop, replicas: 2, probe: httpProbe, load: fewVisitors, event: release("crashes"),
	},
	{
		name: "unready", text: "two of three tasks are not ready",
		server: plainServer(), replicas: 3, probe: []string{harness.ProbePath, "--container-label=satl.ready.http=/ready"},
		load: steady("/work", 4, time.Minute), event: inTasks(2, "touch /tmp/unready"),
	},

	// One replica with data.
	{
		name: "data-hang", text: "data; php-fpm hangs",
		server: phpSite(time.Minute), replicas: 1, flags: dataVolume, probe: commandProbe, load: fewVisitors, event: inTasks(1, "touch /tmp/locked"),
	},
	{
		name: "data-503", text: "data; 503 until a restart",
		server: gunicornShop, replicas: 1, flags: dataVolume, probe: httpProbe, load: fewVisitors, event: inTasks(1, "touch /tmp/unavailable"),
	},
	{
		name: "data-500", text: "data; a release answers 500", goal: reportsOutage,
		server: phpSite(time.Minute), replicas: 1, flags: dataVolume, probe: httpProbe, load: fewVisitors, event: release("fails"),
	},
	{
		name: "data-refused", text: "data; nginx dies under its script",
		server: phpSite(time.Minute), replicas: 1, flags: dataVolume, probe: httpProbe, load: fewVisitors, event: inTasks(1, "kill $(cat /run/nginx.pid)"),
	},
	{
		name: "data-502", text: "data; php-fpm dies, so 502",
		server: phpSite(time.Minute), replicas: 1, flags: dataVolume, probe: httpProbe, load: fewVisitors, event: inTasks(1, "kill $(cat /run/php-fpm.pid)"),
	},
	{
		name: "data-upgrade", text: "a release upgrades data, crashes once",
		server: gunicornShop, replicas: 1, flags: dataVolume, probe: httpProbe, load: fewVisitors, event: release("upgrades"),
	},

	// Nothing is wrong with these services.
	{
		name: "slow-start", text: "35 s to start, start period 10 s", fromCreation: true,
		server: plainServer("-delay=35s"), replicas: 1, load: fewVisitors,
		probe: append([]string{"--health-interval=30s", "--health-retries=3", "--health-start-period=10s"}, commandProbe...),
	},
	{
		name: "worker-probe", text: "a worker's probe takes 4 s", fromCreation: true, goal: staysHealthy,
		server: worker(endlessJobs), replicas: 1, probe: []string{"--health-cmd=sleep 4"}, load: workTime(pastStartLimit),
	},
	{
		name: "worker-image", text: "a worker has the web image's probe", fromCreation: true, goal: staysHealthy,
		server: webImageWorker(endlessJobs), replicas: 1, load: workTime(pastStartLimit),
	},
	{
		name: "migration", text: "a migration of 320 s has that probe", fromCreation: true, goal: staysHealthy,
		server: webImageWorker("job 320; " + endlessJobs), replicas: 1, load: workTime(pastStartLimit),
	},
	{
		name: "worker-exits", text: "a worker exits with 0 every 20 s", fromCreation: true,
		server: worker("job 5; job 5; job 5; job 5"), replicas: 1, load: workTime(200 * time.Second),
	},
	{
		name: "starved", text: "the node lacks CPU time for 90 s", ownNodes: true, goal: blamesNode,
		server: plainServer(), replicas: 3, probe: commandProbe, load: fewVisitors, event: starve(3*time.Millisecond, statusTime),
	},
}
