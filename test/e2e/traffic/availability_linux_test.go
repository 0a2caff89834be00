// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: a measurement with Debian's proxies, conntrack and traffic between nodes.

package traffic

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/loadgen"
)

var (
	availability        = flag.Bool("availability", false, "also run TestAvailability, which takes about 20 minutes and writes its tables to stderr")
	availabilityNodes   = flag.String("availability-nodes", "", "sizes of the clusters of TestAvailability, separated by commas; empty means all")
	availabilityClients = flag.String("availability-clients", "", "the same for its clients")
	availabilityEvents  = flag.String("availability-events", "", "the same for its events")
	availabilityLimit   = flag.Duration("availability-limit", time.Second, "time after which a request of TestAvailability has failed")
	traefikProgram      = flag.String("traefik", "", "path of Traefik for TestAvailability")
	caddyProgram        = flag.String("caddy", "", "path of Caddy for TestAvailability")
	haproxyProgram      = flag.String("haproxy", "", "path of HAProxy for TestAvailability")
)

const (
	// availabilityRate is the number of requests that each client sends in a second.
	availabilityRate = 10
	// leadIn is the time in which clients open their connections before an event.
	leadIn = time.Second
	// quiet is how long no request must have failed before a measurement ends.
	quiet = 3 * time.Second
	// patience is how long a measurement continues after the cluster has converged if requests still fail. It
	// covers the drain limit and a poll of Traefik.
	patience = 40 * time.Second

	ejectLabel = "satl.traffic.eject=true"
)

// These are selected like events, and have a node of their own.
const (
	versusHAProxy = "versus-haproxy"
	ejectionCost  = "ejection-cost"
	trackedCost   = "tracked-cost"
)

// TestAvailability counts the requests that clients lose while a service has a healthy task, with the
// default settings of satld and the proxies. It fails if a planned event loses any. bench/run runs it.
func TestAvailability(t *testing.T) {
	if !*availability {
		t.Skip("needs -availability")
	}
	if harness.SkipReason != "" {
		t.Fatal(harness.SkipReason)
	}
	var names []string
	for _, e := range availabilityMatrix {
		names = append(names, e.name)
	}
	sizes := selected(t, *availabilityNodes, "1", "3")
	routes := selected(t, *availabilityClients, "port", "ipv6", "grpc", "vip", "nginx-once", "nginx-resolver", "caddy", "traefik")
	names = selected(t, *availabilityEvents, append(names, versusHAProxy, ejectionCost, trackedCost)...)
	alone := func(name string) bool { return slices.Contains(sizes, "1") && slices.Contains(names, name) }

	var all []outcome
	t.Run("nodes", func(t *testing.T) {
		for _, size := range sizes {
			nodes, err := strconv.Atoi(size)
			must(t, err)
			events := slices.DeleteFunc(slices.Clone(availabilityMatrix), func(e event) bool { return !slices.Contains(names, e.name) || nodes < e.minNodes })
			if len(events) > 0 {
				// One at a time: on a small machine, the events of one cluster starve the clients of the other.
				t.Run(size, func(t *testing.T) { runEvents(t, nodes, routes, events, &all) })
			}
		}
	})
	if len(all) > 0 {
		fmt.Fprint(os.Stderr, availabilityTables(all), plannedTotals(all))
	} else if !alone(versusHAProxy) && !alone(ejectionCost) && !alone(trackedCost) {
		t.Fatal("no event was measured")
	}
	if alone(versusHAProxy) {
		measuring("broken tasks behind satld and behind HAProxy")
		t.Run("503", func(t *testing.T) { compareWithHAProxy(t, "answers 503", process.answer503, 0.25) })
		t.Run("frozen", func(t *testing.T) { compareWithHAProxy(t, "is frozen", process.freeze, 0.5) })
	}
	if alone(ejectionCost) {
		measuring("the cost of ejection")
		t.Run("HTTP", func(t *testing.T) { measureEjection(t, "an HTTP probe", "--container-label=satl.health.http=/health") })
		t.Run("command", func(t *testing.T) { measureEjection(t, "a command probe", "--health-cmd=true") })
	}
	if alone(trackedCost) {
		measuring("a withdrawal beside many tracked connections")
		t.Run("tracked", measureTracked)
	}
}

// selected returns the names in a list with commas, or all known ones if it is empty.
func selected(t *testing.T, list string, known ...string) []string {
	t.Helper()
	if list == "" {
		return known
	}
	names := strings.Split(list, ",")
	for _, name := range names {
		if !slices.Contains(known, name) {
			t.Fatalf("cannot select %q: choose from %s", name, strings.Join(known, ", "))
		}
	}
	return names
}

// runEvents measures events on a cluster with two services, which differ only in ejection. It appends to
// outcomes as it goes, so that they are reported even if a later event does not converge.
func runEvents(t *testing.T, nodes int, routes []string, events []event, outcomes *[]outcome) {
	s := harness.NewSite(t, nodes, "--apps-addr", fmt.Sprint("0.0.0.0:", appsPort))
	formCluster(s)
	services := []*harness.FrontedSite{{Site: s, Service: "plain"}, {Site: s, Service: "ejecting", PortOffset: 100}}
	flags := append([]string{"--container-label=satl.ready.http=/ready"}, traefikLabels...)
	createService(services[0], flags...)
	createService(services[1], append(flags, "--label", ejectLabel)...)
	if slices.ContainsFunc(events, func(e event) bool { return e.clients == nil }) {
		addRoutes(services, routes)
	}
	for i, e := range events {
		measuring("%s on a cluster of %d (%d of %d)", e.name, nodes, i+1, len(events))
		for _, o := range measure(services, e) {
			*outcomes = append(*outcomes, o)
			fmt.Fprint(os.Stderr, o.summary())
			if failed, _ := o.totals(); o.planned && failed > 0 {
				t.Errorf("%s lost %d requests to %s", e.name, failed, o.service)
			}
		}
	}
}

// measure runs an event while all clients of all services send requests, and returns an outcome for each service.
func measure(services []*harness.FrontedSite, e event) []outcome {
	t := services[0].T
	t.Helper()
	if e.prepare != nil {
		e.prepare(services)
	}
	if e.clients != nil {
		e.clients(services)
	}
	outcomes, targets := make([]outcome, len(services)), chooseTargets(services)
	for i, f := range services {
		outcomes[i] = outcome{event: e.name, planned: e.planned, nodes: len(f.Nodes), service: f.Service, clients: f.Clients}
		// An event would pass too easily if it hit a task that a proxy does not know yet, or that no connection leads to.
		if !holdsWithin(patience, func() bool { return reachesAll(f, targets[i].tasks) }) {
			t.Errorf("before %s, not all clients reach all tasks of %s", e.name, f.Service)
			outcomes[i].unsettled = true
		}
		for j := range f.Clients {
			f.Clients[j].PinTo = harness.TaskHostname(targets[i].victim.Task)
		}
	}
	reports := underLoad(services, availabilityRate, func(isQuiet func() bool) {
		time.Sleep(leadIn)
		e.run(targets)
		converged := time.Now()
		behind := slices.Clone(services) // whose proxies may not know all tasks yet
		holdsWithin(patience, func() bool {
			if isQuiet() {
				behind = slices.DeleteFunc(behind, func(f *harness.FrontedSite) bool { return reachesAll(f, f.Nodes[0].Running(f.Service)) })
			}
			return len(behind) == 0 && time.Since(converged) > quiet && isQuiet()
		})
		for i := range outcomes {
			outcomes[i].begun, outcomes[i].converged, outcomes[i].ended = targets[i].hit, converged, time.Now()
		}
	})
	for i := range outcomes {
		outcomes[i].reports = reports[i]
	}
	if e.undo != nil {
		e.undo(targets)
	}
	return outcomes
}

// underLoad calls do while the clients of all services send requests, and returns their reports by service.
// isQuiet reports whether no request has failed lately.
func underLoad(services []*harness.FrontedSite, rate int, do func(isQuiet func() bool)) (reports [][]loadgen.Report) {
	var all harness.FrontedSite
	for _, f := range services {
		all.Clients = append(all.Clients, f.Clients...)
	}
	var lastFailure atomic.Pointer[time.Time]
	lastFailure.Store(new(time.Time))
	load := loadgen.Config{Rate: rate, Timeout: *availabilityLimit, Failed: func() { lastFailure.Store(new(time.Now())) }}
	rest := all.UnderLoad(load, func() { do(func() bool { return time.Since(*lastFailure.Load()) > quiet }) })
	for _, f := range services {
		reports, rest = append(reports, rest[:len(f.Clients)]), rest[len(f.Clients):]
	}
	return reports
}

// holdsWithin waits for a condition whose absence is a result, and reports whether it was met.
func holdsWithin(limit time.Duration, ok func() bool) bool {
	for begun := time.Now(); !ok(); time.Sleep(500 * time.Millisecond) {
		if time.Since(begun) > limit {
			return false
		}
	}
	return true
}

// measuring tells the user of bench/run what is being measured. The test's log goes to a file.
func measuring(format string, args ...any) {
	fmt.Fprintln(os.Stderr, "bench: measuring", fmt.Sprintf(format, args...))
}
