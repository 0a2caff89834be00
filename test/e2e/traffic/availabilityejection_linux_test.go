// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/loadgen"
)

// haproxyDefaults has the mode and the timeouts of Debian's configuration.
const haproxyDefaults = "defaults\n mode http\n timeout connect 5s\n timeout client 50s\n timeout server 50s\n"

const (
	// rounds is the number of faults on each side of the comparison. They run at the same time, each with its own service.
	rounds = 8
	// comparisonRate is the number of requests that each of those services gets in a second.
	comparisonRate = 20
	// countingTime is how long probes are counted. It is a multiple of the intervals of satld and HAProxy.
	countingTime = 10 * time.Second
)

// round is one fault in the comparison.
type round struct {
	victim    process
	probeRate float64 // a second, at the victim
	hit       time.Time
}

// compareWithHAProxy prints how many requests satld with ejection loses to a fault, and how many HAProxy loses in
// front of equal tasks that satld does not probe. target is the highest ratio that we aim at.
func compareWithHAProxy(t *testing.T, what string, fault func(process), target float64) {
	s := harness.NewSite(t, 1)
	formCluster(s)
	services := make([]*harness.FrontedSite, 2*rounds) // satld's, then HAProxy's
	for i := range services {
		f := &harness.FrontedSite{Site: s, Service: fmt.Sprint("round", i), PortOffset: i}
		if services[i] = f; i < rounds {
			createService(f, "--label", ejectLabel)
		} else {
			createTasks(f)
		}
	}
	all, config := make([]round, len(services)), haproxyDefaults
	for i, f := range services {
		tasks := awaitTasks(f, harness.WebReplicas)
		if all[i].victim = locate(f, tasks[0]); i < rounds {
			continue
		}
		config += fmt.Sprintf("listen %s\n bind %s\n option httpchk GET /health\n", f.Service, publishedAddr(f, webPort))
		for _, task := range tasks {
			c := harness.WebClient{NS: s.NodeNS(0), Addr: locate(f, task).addr}
			harness.Eventually(t, time.Minute, c.Addr+" listens", func() bool { return len(askOnce(c, "").Failures) == 0 })
			config += fmt.Sprintf(" server %s %s check\n", task.ID, c.Addr)
		}
	}
	startHAProxy(s, s.NodeNS(0), config)
	for _, f := range services {
		addClient(f, harness.WebClient{Route: f.Service, NS: s.ClientNS(), Addr: publishedAddr(f, webPort)})
		harness.Eventually(t, time.Minute, "all tasks of "+f.Service+" serve", func() bool { return reachesAll(f, awaitTasks(f, harness.WebReplicas)) })
	}
	countProbes(t, all)

	reports := underLoad(services, comparisonRate, func(isQuiet func() bool) {
		time.Sleep(quiet) // in which no request may fail
		var faults sync.WaitGroup
		for i := range all {
			faults.Go(func() { all[i].play(fault, (float64(i%rounds)+0.5)/rounds) })
		}
		faults.Wait()
		last := time.Now()
		if !holdsWithin(patience, func() bool { return time.Since(last) > quiet && isQuiet() }) {
			t.Errorf("requests still fail %s after the faults", patience)
		}
	})
	for _, r := range all { // so that frozen tasks do not use up their grace period
		if harness.ProcessAlive(r.victim.pid) {
			r.victim.signal(syscall.SIGCONT)
		}
	}
	var sides [2]side
	for i, r := range all {
		report := reports[i][0]
		sides[i/rounds].add(r, report)
		t.Logf("%s: %s", services[i].Service, report)
		if slices.ContainsFunc(report.Failures, func(f loadgen.Failure) bool { return f.At.Before(r.hit.Add(-*availabilityLimit)) }) {
			t.Errorf("the comparison is void: requests to %s failed before its fault", services[i].Service)
		}
	}
	fmt.Fprint(os.Stderr, comparisonTable(what, sides[0], sides[1], target))
}

// countProbes sets the probe rates, as the victims count them.
func countProbes(t *testing.T, all []round) {
	probes := func(r round) int {
		n, err := strconv.Atoi(r.victim.get("/hits?of=/health"))
		must(t, err)
		return n
	}
	before := make([]int, len(all))
	for i, r := range all {
		before[i] = probes(r)
	}
	time.Sleep(countingTime)
	for i, r := range all {
		if all[i].probeRate = float64(probes(r)-before[i]) / countingTime.Seconds(); all[i].probeRate == 0 {
			t.Fatalf("task %s is not probed", r.victim.ID)
		}
	}
}

// play begins a fault after a probe, later by a share of the time between two probes.
func (r *round) play(fault func(process), phase float64) {
	r.victim.get("/next?of=/health")
	time.Sleep(time.Duration(phase / r.probeRate * float64(time.Second)))
	r.hit = time.Now()
	fault(r.victim)
}

const (
	costTasks = 100
	// costTime is how long the CPU time is measured, with ejection and without.
	costTime = 15 * time.Second
)

// measureEjection prints what ejection costs for many tasks with a probe, and whether it starts processes. The
// probe's own interval is so long that no regular one runs meanwhile.
func measureEjection(t *testing.T, what, probe string) {
	s := harness.NewSite(t, 1)
	formCluster(s)
	d, f := s.Nodes[0], &harness.FrontedSite{Site: s, Service: "many"}
	idle := usageOf(d)
	createTasks(f, probe, fmt.Sprintf("-p=%d:80", webPort), fmt.Sprint("--replicas=", costTasks),
		"--health-interval=1h", "--health-start-period=1h", "--health-start-interval=2s")
	victim := locate(f, awaitTasks(f, costTasks)[0])
	if usageOf(d).childFaults == idle.childFaults {
		t.Fatal("the processes that have started the tasks went unnoticed")
	}
	during := func() (percent float64, processes bool) {
		time.Sleep(quiet) // for the work that follows a change
		before := usageOf(d)
		time.Sleep(costTime)
		after := usageOf(d)
		return 100 * float64(after.cpu-before.cpu) / float64(costTime), after.childFaults != before.childFaults
	}
	without, processesWithout := during()
	d.Docker("service", "update", "-d", "-q", "--label-add", ejectLabel, f.Service)
	with, processesWith := during()
	fmt.Fprintf(os.Stderr, "\nejection for %d tasks with %s: %.1f %% of a core (%.1f with, %.1f without; target: under 3: %s); processes started: %t with, %t without\n",
		costTasks, what, with-without, with, without, metOrMissed(with-without < 3), processesWith, processesWithout)

	// The figure would mean nothing if ejection were off.
	victim.closeListener()
	c := harness.WebClient{NS: s.ClientNS(), Addr: publishedAddr(f, webPort)}
	harness.Eventually(t, 20*time.Second, "a task that has closed its listener is ejected", func() bool {
		r := c.Run(t.Context(), loadgen.Config{Rate: 200, Most: 2 * costTasks})
		return len(r.Failures) == 0 && len(r.Bodies) == costTasks-1
	})
}

// usage is what a daemon and its shim have used so far.
type usage struct {
	cpu         time.Duration
	childFaults int // page faults of their children that have ended: every process has some
}

func usageOf(d *harness.Daemon) (u usage) {
	d.T.Helper()
	for _, pid := range harness.ProcessesOf(d.Dir + "/") {
		if program, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid)); filepath.Base(program) != "satld" {
			continue
		}
		one := usageOfProcess(d.T, pid)
		u.cpu += one.cpu
		u.childFaults += one.childFaults
	}
	return u
}

func usageOfProcess(t *testing.T, pid int) usage {
	t.Helper()
	// Indexes of the fields of proc_pid_stat(5) that follow the name.
	const cminflt, utime, stime, tick = 8, 11, 12, 10 * time.Millisecond
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	must(t, err)
	_, rest, _ := strings.Cut(string(stat), ") ")
	field := func(i int) int {
		n, err := strconv.Atoi(strings.Fields(rest)[i])
		must(t, err)
		return n
	}
	return usage{cpu: time.Duration(field(utime)+field(stime)) * tick, childFaults: field(cminflt)}
}
