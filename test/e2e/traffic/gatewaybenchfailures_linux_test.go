// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"text/tabwriter"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/loadgen"
)

const (
	// proxyRate is the number of GETs, and also of POSTs, that each proxy gets in a second.
	proxyRate = 10
	// eventTime is the shortest time for which requests are counted after an event has begun.
	eventTime = 30 * time.Second
	// followEvery is how often the peers' lists of tasks are compared with the API's.
	followEvery = 100 * time.Millisecond
	// eventsAtOnce is how many events run at the same time. More would overload two cores.
	eventsAtOnce = 4
)

// proxyEvent is a fault of one task, or else an update.
type proxyEvent struct {
	name   string
	fault  func(process)
	lasts  bool          // no probe notices the fault, so its task stays
	single bool          // the service has one replica with a volume and a slow start, instead of three
	limit  time.Duration // after which a request has failed
}

var proxyEvents = []proxyEvent{
	{name: "crash", limit: 10 * time.Second, fault: func(p process) { p.signal(syscall.SIGKILL) }},
	{name: "503", limit: 10 * time.Second, fault: process.answer503},
	{name: "closed-listener", limit: 10 * time.Second, fault: process.closeListener},
	{name: "frozen", limit: 10 * time.Second, fault: process.freeze},
	{name: "broken-pages", limit: 10 * time.Second, fault: process.makeUnready, lasts: true},
	{name: "update", limit: 10 * time.Second},
	{name: "stop-first", limit: 30 * time.Second, single: true},
}

// project returns a version of the event's Compose file.
func (e proxyEvent) project(version int) string {
	shape := "command: [/app, -delay, 1s], scale: 3"
	if e.single {
		shape = `command: [/app, -delay, 4s], volumes: ["data:/data"]`
	}
	return fmt.Sprintf(`
services:
  web: {image: "app:1", %s, environment: {VERSION: "%d"}, labels: {satl.route: %s, satl.health.http: /health}}
volumes: {data: {}}
`, shape, version, benchHost)
}

// tally is what the requests of one method have met at one proxy.
type tally struct {
	loadgen.Report
	slowest time.Duration // of those that were answered
}

// proxyTally is the result of an event for one proxy.
type proxyTally struct {
	name      string
	get, post tally
}

// compareFailures plays the events, and prints what each proxy has lost.
func compareFailures(t *testing.T, events []proxyEvent) {
	var results [][]proxyTally
	for some := range slices.Chunk(events, eventsAtOnce) {
		measuring("failed requests (events %d to %d of %d)", len(results)+1, len(results)+len(some), len(events))
		results = append(results, playTogether(t, some)...)
	}
	table := tabwriter.NewWriter(os.Stderr, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nevent\tproxy\tfailed GETs\tfailed POSTs\tslowest answer to a GET\tto a POST")
	for i, e := range events {
		for _, r := range results[i] {
			fmt.Fprintf(table, "%s\t%s\t%d of %d\t%d of %d\t%.2f s\t%.2f s\n", e.name, r.name, len(r.get.Failures), r.get.Requests,
				len(r.post.Failures), r.post.Requests, r.get.slowest.Seconds(), r.post.slowest.Seconds())
		}
	}
	must(t, table.Flush())
	late := 0
	for _, r := range slices.Concat(results...) {
		late += r.get.Late + r.post.Late
	}
	fmt.Fprintf(os.Stderr, "%d requests began over 100 ms late (above 0: the machine was overloaded)\n", late)
}

// playTogether plays events at the same time, each on its own node.
func playTogether(t *testing.T, events []proxyEvent) [][]proxyTally {
	results := make([][]proxyTally, len(events))
	var running, starting sync.WaitGroup
	starting.Add(len(events))
	for i, e := range events {
		running.Go(func() {
			started := sync.OnceFunc(starting.Done)
			defer started()
			t.Run(e.name, func(t *testing.T) {
				n := newBenchNode(t)
				proxies := e.prepare(n)
				started()
				starting.Wait() // a start would take the CPU from the other events
				results[i] = e.measure(n, proxies)
				e.judge(t, results[i][0])
			})
		})
	}
	running.Wait()
	return results
}

// prepare deploys the project, and returns the gateway followed by its peers.
func (e proxyEvent) prepare(n *benchNode) []*benchProxy {
	must(n.T, n.up(e.project(1)))
	upstreams := addrsOf(n.webTasks())
	if e.single {
		// A peer repeats a request only at the addresses that it knew when the request came.
		virtual, _, _ := strings.Cut(n.daemon.Service(benchService).Endpoint.VirtualIPs[0].Addr, "/")
		upstreams = []string{virtual + ":80"}
	}
	return append([]*benchProxy{n.gateway("gateway")}, n.startPeers(upstreams)...)
}

// measure plays the event while all proxies get requests.
func (e proxyEvent) measure(n *benchNode, proxies []*benchProxy) []proxyTally {
	tasks, results := n.webTasks(), make([]proxyTally, len(proxies))
	ctx, stop := context.WithCancel(n.T.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for i, p := range proxies {
		results[i].name = p.name
		clients.Go(func() { results[i].get = p.send(ctx, http.MethodGet, e.limit) })
		clients.Go(func() { results[i].post = p.send(ctx, http.MethodPost, e.limit) })
	}
	time.Sleep(quiet) // in which no request may fail
	begun := time.Now()
	e.play(n, tasks, proxies[1:])
	stop()
	clients.Wait()

	for _, r := range results {
		n.T.Logf("%s: GET: %s; POST: %s", r.name, r.get, r.post)
		early := func(f loadgen.Failure) bool { return f.At.Before(begun.Add(-time.Second)) }
		if slices.ContainsFunc(slices.Concat(r.get.Failures, r.post.Failures), early) {
			n.T.Errorf("the comparison is void: requests through %s failed before the event", r.name)
		}
	}
	return results
}

// play runs the event, and tells the peers of each change of the tasks. It returns once those that it has hit are replaced.
func (e proxyEvent) play(n *benchNode, tasks []process, peers []*benchProxy) {
	var updating sync.WaitGroup
	defer updating.Wait()
	begun, hit := time.Now(), tasks
	n.T.Logf("the event begins at %s", begun.Format(time.StampMilli))
	if e.fault != nil {
		hit = tasks[:1]
		e.fault(hit[0])
	} else {
		updating.Go(func() {
			if err := n.up(e.project(2)); err != nil {
				n.T.Error(err)
			}
		})
	}
	// A frozen task has ended only after its grace period.
	isAlive := func(p process) bool { return harness.ProcessAlive(p.pid) }
	known, unsettled := addrsOf(tasks), begun
	for time.Since(begun) < eventTime || time.Since(unsettled) < quiet {
		time.Sleep(followEvery)
		now := n.webTasks()
		if addrs := addrsOf(now); !e.single && !slices.Equal(addrs, known) {
			n.T.Logf("after %.1f s, the tasks are %s", time.Since(begun).Seconds(), addrs)
			for _, p := range peers {
				p.changeUpstreams(addrs)
			}
			known = addrs
		}
		if !e.lasts && (len(now) != len(tasks) || slices.ContainsFunc(hit, isAlive)) {
			unsettled = time.Now()
		}
		if unsettled.Sub(begun) > 3*time.Minute {
			n.T.Fatal("the tasks are not replaced")
		}
	}
}

// send sends requests at a steady rate until ctx is done.
func (p *benchProxy) send(ctx context.Context, method string, limit time.Duration) (result tally) {
	client := p.client()
	defer client.CloseIdleConnections()
	result.Report = loadgen.Run(ctx, loadgen.Config{
		Rate: proxyRate, Timeout: limit,
		Call: func(ctx context.Context) (string, error) { return askWork(ctx, client, method, benchHost) },
		Ended: func(begun time.Time, _ string, err error) {
			if err == nil {
				result.slowest = max(result.slowest, time.Since(begun))
			}
		},
	})
	return result
}

// judge fails the test if the gateway has lost a request that it promises to keep.
func (e proxyEvent) judge(t *testing.T, r proxyTally) {
	check := func(method string, failures []loadgen.Failure) {
		if len(failures) > 0 {
			first := failures[0]
			t.Errorf("%s: the gateway lost %d %ss, the first at %s: %v", e.name, len(failures), method, first.At.Format(time.StampMilli), first.Err)
		}
	}
	check(http.MethodGet, r.get.Failures)
	if e.fault == nil {
		check(http.MethodPost, r.post.Failures)
	}
}
