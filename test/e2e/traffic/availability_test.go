// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/loadgen"
)

var (
	availability        = flag.Bool("availability", false, "also run TestAvailability, which takes about 12 minutes and writes its tables to stderr")
	availabilityNodes   = flag.String("availability-nodes", "", "sizes of the clusters of TestAvailability, separated by commas; empty means all")
	availabilityClients = flag.String("availability-clients", "", "the same for its clients")
	availabilityEvents  = flag.String("availability-events", "", "the same for its events")
	availabilityLimit   = flag.Duration("availability-limit", time.Second, "time after which a request of TestAvailability has failed")
	traefikProgram      = flag.String("traefik", "", "path of Traefik for TestAvailability")
)

const (
	// availabilityRate is the number of requests that each client sends in a second.
	availabilityRate = 50
	// shortestEvent makes the planned events of the whole matrix add up to over 100,000 requests.
	shortestEvent = 24 * time.Second
	// leadIn is the time in which clients open their connections before an event.
	leadIn = time.Second
	// aftermath is how long the load continues after an event. It covers a poll of Traefik.
	aftermath = 16 * time.Second
)

// event is something that happens to web while clients send requests.
type event struct {
	name     string
	minNodes int
	// prepare, which may be nil, runs before the load begins, and undo after it has ended.
	prepare, undo func(*harness.FrontedSite)
	// Either planned or failure is set. Both return when the cluster has converged. failure returns the
	// time of the verdict or the loss.
	planned func(*harness.FrontedSite)
	failure func(*harness.FrontedSite) time.Time
}

// availabilityMatrix has the events in their order. The restart is first, so that Traefik learns of the
// others through a socket that was mounted before it. The lost machine does not return.
var availabilityMatrix = []event{
	{name: "restart", planned: restartDaemons},
	{name: "update", planned: func(f *harness.FrontedSite) { update(f) }},
	{name: "rollback", prepare: ensureUpdated, planned: func(f *harness.FrontedSite) { replaceTasks(f, "service", "rollback", "-d", "-q", "web") }},
	{name: "scale-down", planned: func(f *harness.FrontedSite) { scale(f, 1) }, undo: func(f *harness.FrontedSite) { scale(f, harness.WebReplicas) }},
	{name: "unhealthy", failure: breakTask},
	{name: "crash", failure: crashTask},
	{name: "drain", minNodes: 3, planned: drainNode, undo: activateNodes},
	{name: "lost-machine", minNodes: 3, failure: loseNode},
}

// TestAvailability counts the requests that clients lose while web has a healthy task, with the
// default settings of satld, nginx and Traefik. It fails if a planned event loses any. bench/run runs it.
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
	routes := selected(t, *availabilityClients, "port", "vip", "nginx-once", "nginx-resolver", "traefik")
	names = selected(t, *availabilityEvents, names...)
	if slices.Contains(routes, "traefik") && *traefikProgram == "" {
		t.Fatal("the client traefik needs -traefik")
	}
	var all []outcome
	for _, size := range sizes {
		t.Run(size, func(t *testing.T) {
			nodes, err := strconv.Atoi(size)
			if err != nil {
				t.Fatal(err)
			}
			f := newFrontedSite(harness.NewSite(t, nodes), traefikLabels...)
			addRoutes(f, routes)
			var outcomes []outcome
			defer func() { // also if an event does not converge
				fmt.Fprintf(os.Stderr, "\n%s\n", availabilityTable(nodes, f.Clients, outcomes))
				all = append(all, outcomes...)
			}()
			for _, e := range availabilityMatrix {
				if slices.Contains(names, e.name) && nodes >= e.minNodes {
					o := measure(f, e)
					outcomes = append(outcomes, o)
					fmt.Fprint(os.Stderr, o.summary(nodes, f.Clients))
					if failed, _ := o.totals(); o.planned() && failed > 0 {
						t.Errorf("%s lost %d requests", e.name, failed)
					}
				}
			}
		})
	}
	if len(all) == 0 {
		t.Fatal("no event was measured")
	}
	fmt.Fprint(os.Stderr, plannedTotals(all))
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

// addRoutes starts the proxies that the routes need, and adds their clients.
func addRoutes(f *harness.FrontedSite, routes []string) {
	f.T.Helper()
	if slices.Contains(routes, "nginx-once") || slices.Contains(routes, "nginx-resolver") {
		archive, err := harness.NginxImage()
		if err != nil {
			f.T.Fatal(err)
		}
		startNginx(f, archive)
	}
	for _, route := range routes {
		switch route {
		case "port":
			addPortClients(f, route, 8080, 8080)
		case "vip":
			addVirtualIPClients(f, route)
		case "nginx-once":
			addPortClients(f, route, nginxOncePort, nginxOnceKeepAlivePort)
		case "nginx-resolver":
			addPortClients(f, route, nginxResolverPort, nginxResolverPort)
		case "traefik":
			startTraefik(f, *traefikProgram)
			addPortClients(f, route, traefikPort, traefikKeepAlivePort)
		}
	}
}

// measure runs an event under load. Its sleeps are the measured time, not waits for a condition.
func measure(f *harness.FrontedSite, e event) outcome {
	f.T.Helper()
	if e.prepare != nil {
		e.prepare(f)
	}
	// An event would pass too easily if it hit a task that a proxy does not know yet.
	o := outcome{event: e.name}
	for tasks, begun := awaitTasks(f, harness.WebReplicas), time.Now(); !reachesAll(f, tasks); time.Sleep(250 * time.Millisecond) {
		if o.unsettled = time.Since(begun) > 2*aftermath; o.unsettled {
			f.T.Errorf("before %s, not all clients reach all tasks", e.name)
			break
		}
	}
	o.reports = f.UnderLoad(loadgen.Config{Rate: availabilityRate, Timeout: *availabilityLimit}, func() {
		time.Sleep(leadIn)
		o.begun = time.Now()
		if e.planned != nil {
			e.planned(f)
		} else {
			o.fault = e.failure(f)
		}
		o.converged = time.Now()
		time.Sleep(max(aftermath, shortestEvent-time.Since(o.begun)))
		o.ended = time.Now()
	})
	if e.undo != nil {
		e.undo(f)
	}
	return o
}

// restartDaemons restarts satld on one node after the other, as in an upgrade.
func restartDaemons(f *harness.FrontedSite) {
	for _, d := range slices.Backward(f.Nodes) {
		d.Term()
		d.Start()
		harness.Eventually(f.T, time.Minute, "all nodes are ready", func() bool { return f.Reachable() == len(f.Nodes) })
	}
}

// ensureUpdated gives web a version to roll back to.
func ensureUpdated(f *harness.FrontedSite) {
	if f.Nodes[0].Service("web").PreviousSpec == nil {
		update(f)
	}
}

// scale changes the number of tasks of web, and waits until the nodes run that many containers.
func scale(f *harness.FrontedSite, n int) {
	f.Nodes[0].Docker("service", "scale", "-d", "web="+strconv.Itoa(n))
	awaitTasks(f, n)
	harness.Eventually(f.T, time.Minute, "the surplus containers have ended", func() bool {
		running := 0
		for _, d := range f.Nodes {
			running += len(strings.Fields(d.Docker("ps", "-q", "--filter", "name=web")))
		}
		return running == n
	})
}

// victim returns the last node that has tasks of web, and those tasks. In a cluster that is not the
// node of the proxies.
func victim(f *harness.FrontedSite) (i int, tasks []harness.Task) {
	f.T.Helper()
	all := awaitTasks(f, harness.WebReplicas)
	for i := len(f.Nodes) - 1; i >= min(1, len(f.Nodes)-1); i-- {
		id := harness.Node(f.T, f.Nodes[i])
		if tasks = slices.DeleteFunc(slices.Clone(all), func(t harness.Task) bool { return t.NodeID != id }); len(tasks) > 0 {
			return i, tasks
		}
	}
	f.T.Fatal("all tasks of web are on the first node")
	return 0, nil
}

// drainNode drains a node, and waits until its tasks have ended.
func drainNode(f *harness.FrontedSite) {
	_, tasks := victim(f)
	if out, code := f.Nodes[0].Satl("node", "drain", tasks[0].NodeID); code != 0 {
		f.T.Fatalf("satl node drain: exit %d\n%s", code, out)
	}
	awaitSuccessors(f, tasks...)
}

// activateNodes undoes a drain. The tasks stay where they are.
func activateNodes(f *harness.FrontedSite) {
	for _, n := range f.Nodes[0].ClusterNodes() {
		f.Nodes[0].Docker("node", "update", "--availability", "active", n.ID)
	}
}

// breakTask makes a task answer its probe and all requests with 503.
func breakTask(f *harness.FrontedSite) (verdict time.Time) {
	i, tasks := victim(f)
	begun := time.Now()
	f.Nodes[i].MakeUnhealthy(harness.TaskHostname(tasks[0]))
	awaitSuccessors(f, tasks[0])
	for _, e := range f.Nodes[i].Events(begun, "") {
		if e.Action == "health_status: unhealthy" && e.Actor.ID == tasks[0].Status.ContainerStatus.ContainerID {
			return time.Unix(0, e.TimeNano)
		}
	}
	f.T.Fatal("the task was replaced without a verdict")
	return verdict
}

// crashTask kills the process of a task.
func crashTask(f *harness.FrontedSite) (crashed time.Time) {
	i, tasks := victim(f)
	c := f.Nodes[i].AwaitHealth(time.Minute, harness.TaskHostname(tasks[0]), "healthy")
	crashed = time.Now()
	if err := syscall.Kill(c.State.Pid, syscall.SIGKILL); err != nil {
		f.T.Fatal(err)
	}
	awaitSuccessors(f, tasks[0])
	return crashed
}

// loseNode cuts the link of a node, and waits until its tasks run elsewhere.
func loseNode(f *harness.FrontedSite) (lost time.Time) {
	i, tasks := victim(f)
	lost = time.Now()
	f.Cut(i, true)
	harness.Eventually(f.T, 3*time.Minute, "the tasks of the lost node are replaced", func() bool {
		all, err := f.Nodes[0].TryTasks("web") // the lost ones may still be shown as running
		return err == nil && len(slices.DeleteFunc(all, func(t harness.Task) bool { return harness.NotRunning(t) || t.NodeID == tasks[0].NodeID })) == harness.WebReplicas
	})
	return lost
}
