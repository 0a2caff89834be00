// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"flag"
	"fmt"
	"net"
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

var (
	overload      = flag.Bool("overload", false, "also run TestOverload, which takes about 5 minutes and writes its table to stderr")
	overloadCases = flag.String("overload-cases", "", "the cases of TestOverload, separated by commas; empty means all")
)

// Three tasks with two workers each need half a second for a request.
const (
	capacity     = 12 // requests a second
	overloadPath = "/?for=500ms"
	calmTime     = 10 * time.Second // before the event
	eventTime    = time.Minute
	clientWait   = 30 * time.Second
)

// contender is a way to run a service.
type contender int

const (
	noProbe contender = iota
	defaultProbe
	withPreset
	behindHAProxy
	contenders
)

// overloadCase is an event in the life of a busy service.
type overloadCase struct {
	name, text   string
	server       []string // the last arguments of service create
	usual, spike float64  // the load around and during the event, as shares of the capacity
	keepAlive    int      // see loadgen.Config
	event        func(*overloadRun)
	target       float64 // the percentage to answer; 0 means within a point of the better of noProbe and behindHAProxy
}

const gunicornApp = `import time
time.sleep(8)
def app(environ, start):
    time.sleep(0 if environ["PATH_INFO"] == "/health" else 0.5)
    start("200 OK", [("Content-Length", "2")])
    return [b"ok"]`

func modelServer(flags ...string) []string {
	return append([]string{"app:1", "/app", "-workers=2", "-workers-start=8s"}, flags...)
}

var allOverloadCases = []overloadCase{
	{name: "spike", text: "60 s at 120 %", server: modelServer(), usual: 0.7, spike: 1.2},
	{name: "gunicorn", text: "the same with gunicorn", usual: 0.7, spike: 1.2, server: []string{
		"caddy:2", "sh", "-c", `cd /tmp && echo "$0" >app.py && exec python3 -m gunicorn -w 2 -b :80 app:app`, gunicornApp,
	}},
	{name: "kept", text: "the same with keep-alive", server: modelServer("-keep-alive"), usual: 0.7, spike: 1.2, keepAlive: 300},
	{name: "flood", text: "60 s at 200 %", server: append([]string{"--sysctl=net.core.somaxconn=64"}, modelServer()...), usual: 0.7, spike: 2},
	{name: "backlog", text: "the same, unbounded queue", server: modelServer(), usual: 0.7, spike: 2},
	{name: "shedding", text: "the same, shed with 503", server: modelServer("-keep-alive", "-shed-above=4"), usual: 0.7, spike: 2},
	{name: "crash", text: "80 %, and one task dies", server: modelServer(), usual: 0.8, spike: 0.8, event: func(r *overloadRun) { r.victim.signal(syscall.SIGKILL) }},
	{name: "update", text: "an update at 75 %", server: modelServer(), usual: 0.75, spike: 0.75, event: (*overloadRun).update},
	{name: "deadlock", text: "one task is deadlocked", server: modelServer(), usual: 0.7, spike: 0.7, event: func(r *overloadRun) { r.victim.deadlock() }, target: 98},
}

func (p process) deadlock() { harness.Touch(p.site.T, p.tmp(), "locked") }

// overloadRun is one case with one contender.
type overloadRun struct {
	overloadCase
	site      *harness.Site
	contender contender
	port      int
	services  []string // behind HAProxy, each task is a service with its own port
	victim    process

	sent, failed int
}

// TestOverload plays all cases with all contenders at the same time, with the same arrivals.
func TestOverload(t *testing.T) {
	if !*overload {
		t.Skip("needs -overload")
	}
	s := harness.NewSite(t, 1)
	formCluster(s)
	image, err := harness.SiteImage()
	must(t, err)
	s.Nodes[0].Docker("load", "-i", image)
	var names []string
	for _, c := range allOverloadCases {
		names = append(names, c.name)
	}
	names = selected(t, *overloadCases, names...)
	var runs []*overloadRun
	config := haproxyDefaults
	for _, c := range allOverloadCases {
		if !slices.Contains(names, c.name) {
			continue
		}
		for who := range contenders {
			r := &overloadRun{overloadCase: c, site: s, contender: who, port: 7000 + 10*len(runs)}
			runs, config = append(runs, r), config+r.create()
		}
	}
	for _, r := range runs {
		r.awaitTasks()
	}
	time.Sleep(15 * time.Second) // until the tasks without a probe are at full speed too
	startHAProxy(s, s.ClientNS(), config)
	time.Sleep(quiet)
	measuring("these cases side by side: %s", strings.Join(names, ", "))
	var all sync.WaitGroup
	for _, r := range runs {
		all.Go(r.play)
	}
	all.Wait()
	reportOverload(t, runs)
}

// create creates the services, and returns HAProxy's configuration for them.
func (r *overloadRun) create() (config string) {
	add := func(port int, flags ...string) {
		name := fmt.Sprint(r.name, "-", port)
		common := []string{"service", "create", "-q", "-d", "--no-resolve-image", "--name", name, fmt.Sprintf("-p=%d:80", port)}
		r.site.Nodes[0].Docker(slices.Concat(common, flags, r.server)...)
		r.services = append(r.services, name)
	}
	switch r.contender {
	case noProbe:
		add(r.port, "--replicas=3", "--update-order=start-first")
	case defaultProbe:
		add(r.port, "--replicas=3", harness.ProbePath, "--health-start-period=1m")
	case withPreset:
		add(r.port, "--replicas=3", harness.ProbePath, presetLabel)
	default:
		config = fmt.Sprintf("listen %s\n bind %s\n option httpchk GET /health\n", r.name, r.addr())
		for port := r.port + 1; port <= r.port+3; port++ {
			add(port, "--update-order=start-first")
			config += fmt.Sprintf(" server s%d %s:%[1]d check\n", port, r.site.Addr(0))
		}
	}
	return config
}

func (r *overloadRun) addr() string {
	if r.contender == behindHAProxy {
		return fmt.Sprint("127.0.0.1:", r.port)
	}
	return fmt.Sprint(r.site.Addr(0), ":", r.port)
}

func (r *overloadRun) awaitTasks() {
	d := r.site.Nodes[0]
	for _, name := range r.services {
		tasks := awaitTasks(&harness.FrontedSite{Site: r.site, Service: name}, 3/len(r.services))
		r.victim = process{site: r.site, pid: d.PidOf(tasks[0].Status.ContainerStatus.ContainerID)}
	}
}

func (r *overloadRun) update() {
	d := r.site.Nodes[0]
	for _, name := range r.services {
		d.Docker("service", "update", "-q", "-d", "--no-resolve-image", "--force", name)
		d.AwaitUpdate(5*time.Minute, name, "completed")
	}
}

// play sends the usual load, that of the event, and then the usual one for twice as long.
func (r *overloadRun) play() {
	var phases sync.WaitGroup
	var mu sync.Mutex
	send := func(share float64, lasts time.Duration) {
		every := time.Duration(float64(time.Second) / (share * capacity))
		phases.Go(func() {
			report := loadgen.Run(r.site.T.Context(), loadgen.Config{
				Addr: r.addr(), Path: overloadPath, Every: every, Most: int(lasts / every), Timeout: clientWait, KeepAlive: r.keepAlive,
				Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
					return harness.DialIn(ctx, r.site.ClientNS(), network, addr)
				},
			})
			r.site.T.Logf("%s: %s", r.services[0], report)
			mu.Lock()
			defer mu.Unlock()
			r.sent, r.failed = r.sent+report.Requests, r.failed+len(report.Failures)
		})
		time.Sleep(lasts)
	}
	send(r.usual, calmTime)
	if r.event != nil {
		phases.Go(func() { r.event(r) })
	}
	send(r.spike, eventTime)
	send(r.usual, 2*eventTime)
	phases.Wait()
}

func (r *overloadRun) answered() float64 { return 100 * float64(r.sent-r.failed) / float64(r.sent) }

// kills returns how many tasks were stopped for their health, as far as the task history goes.
func (r *overloadRun) kills() (n int) {
	for _, task := range r.site.Nodes[0].Tasks(r.services[0]) {
		if harness.Failed(task) && strings.Contains(task.Status.Err, "unhealthy") {
			n++
		}
	}
	return n
}

func reportOverload(t *testing.T, runs []*overloadRun) {
	table := tabwriter.NewWriter(os.Stderr, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "answered (tasks killed)\tno probe\tdefault\tpreset\tHAProxy\ttarget")
	for row := range slices.Chunk(runs, int(contenders)) {
		fmt.Fprint(table, row[0].text)
		for _, r := range row {
			fmt.Fprintf(table, "\t%.1f %% (%d)", r.answered(), r.kills())
		}
		target := row[0].target
		if target == 0 {
			target = max(row[noProbe].answered(), row[behindHAProxy].answered()) - 1
		}
		fmt.Fprintf(table, "\t%.1f %%: %s\n", target, metOrMissed(row[withPreset].answered() >= target))
	}
	must(t, table.Flush())
}
