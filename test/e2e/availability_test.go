// SPDX-License-Identifier: BSD-2-Clause

package e2e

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
	prepare, undo func(*frontedSite)
	// Either planned or failure is set. Both return when the cluster has converged. failure returns the
	// time of the verdict or the loss.
	planned func(*frontedSite)
	failure func(*frontedSite) time.Time
}

// availabilityMatrix has the events in their order. The restart is first, so that Traefik learns of the
// others through a socket that was mounted before it. The lost machine does not return.
var availabilityMatrix = []event{
	{name: "restart", planned: (*frontedSite).restartDaemons},
	{name: "update", planned: func(f *frontedSite) { f.update() }},
	{name: "rollback", prepare: (*frontedSite).ensureUpdated, planned: func(f *frontedSite) { f.replaceTasks("service", "rollback", "-d", "-q", "web") }},
	{name: "scale-down", planned: func(f *frontedSite) { f.scale(1) }, undo: func(f *frontedSite) { f.scale(webReplicas) }},
	{name: "unhealthy", failure: (*frontedSite).breakTask},
	{name: "crash", failure: (*frontedSite).crashTask},
	{name: "drain", minNodes: 3, planned: (*frontedSite).drainNode, undo: (*frontedSite).activateNodes},
	{name: "lost-machine", minNodes: 3, failure: (*frontedSite).loseNode},
}

// TestAvailability counts the requests that clients lose while web has a healthy task, with the
// default settings of satld, nginx and Traefik. It fails if a planned event loses any. bench/run runs it.
func TestAvailability(t *testing.T) {
	if !*availability {
		t.Skip("needs -availability")
	}
	if skipReason != "" {
		t.Fatal(skipReason)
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
			f := newFrontedSite(newSite(t, nodes), traefikLabels...)
			f.addRoutes(routes)
			var outcomes []outcome
			defer func() { // also if an event does not converge
				fmt.Fprintf(os.Stderr, "\n%s\n", availabilityTable(nodes, f.clients, outcomes))
				all = append(all, outcomes...)
			}()
			for _, e := range availabilityMatrix {
				if slices.Contains(names, e.name) && nodes >= e.minNodes {
					o := f.measure(e)
					outcomes = append(outcomes, o)
					fmt.Fprint(os.Stderr, o.summary(nodes, f.clients))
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
func (f *frontedSite) addRoutes(routes []string) {
	f.t.Helper()
	if slices.Contains(routes, "nginx-once") || slices.Contains(routes, "nginx-resolver") {
		archive, err := nginxImage()
		if err != nil {
			f.t.Fatal(err)
		}
		f.startNginx(archive)
	}
	for _, route := range routes {
		switch route {
		case "port":
			f.addPortClients(route, 8080, 8080)
		case "vip":
			f.addVirtualIPClients(route)
		case "nginx-once":
			f.addPortClients(route, nginxOncePort, nginxOnceKeepAlivePort)
		case "nginx-resolver":
			f.addPortClients(route, nginxResolverPort, nginxResolverPort)
		case "traefik":
			f.startTraefik(*traefikProgram)
			f.addPortClients(route, traefikPort, traefikKeepAlivePort)
		}
	}
}

// measure runs an event under load. Its sleeps are the measured time, not waits for a condition.
func (f *frontedSite) measure(e event) outcome {
	f.t.Helper()
	if e.prepare != nil {
		e.prepare(f)
	}
	// An event would pass too easily if it hit a task that a proxy does not know yet.
	o := outcome{event: e.name}
	for tasks, begun := f.awaitTasks(webReplicas), time.Now(); !f.reachesAll(tasks); time.Sleep(250 * time.Millisecond) {
		if o.unsettled = time.Since(begun) > 2*aftermath; o.unsettled {
			f.t.Errorf("before %s, not all clients reach all tasks", e.name)
			break
		}
	}
	o.reports = f.underLoad(loadgen.Config{Rate: availabilityRate, Timeout: *availabilityLimit}, func() {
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
func (f *frontedSite) restartDaemons() {
	for _, d := range slices.Backward(f.nodes) {
		d.term()
		d.start()
		eventually(f.t, time.Minute, "all nodes are ready", func() bool { return f.reachable() == len(f.nodes) })
	}
}

// ensureUpdated gives web a version to roll back to.
func (f *frontedSite) ensureUpdated() {
	if f.nodes[0].service("web").PreviousSpec == nil {
		f.update()
	}
}

// scale changes the number of tasks of web, and waits until the nodes run that many containers.
func (f *frontedSite) scale(n int) {
	f.nodes[0].docker("service", "scale", "-d", "web="+strconv.Itoa(n))
	f.awaitTasks(n)
	eventually(f.t, time.Minute, "the surplus containers have ended", func() bool {
		running := 0
		for _, d := range f.nodes {
			running += len(strings.Fields(d.docker("ps", "-q", "--filter", "name=web")))
		}
		return running == n
	})
}

// victim returns the last node that has tasks of web, and those tasks. In a cluster that is not the
// node of the proxies.
func (f *frontedSite) victim() (i int, tasks []task) {
	f.t.Helper()
	all := f.awaitTasks(webReplicas)
	for i := len(f.nodes) - 1; i >= min(1, len(f.nodes)-1); i-- {
		id := node(f.t, f.nodes[i])
		if tasks = slices.DeleteFunc(slices.Clone(all), func(t task) bool { return t.NodeID != id }); len(tasks) > 0 {
			return i, tasks
		}
	}
	f.t.Fatal("all tasks of web are on the first node")
	return 0, nil
}

// drainNode drains a node, and waits until its tasks have ended.
func (f *frontedSite) drainNode() {
	_, tasks := f.victim()
	if out, code := f.nodes[0].satl("node", "drain", tasks[0].NodeID); code != 0 {
		f.t.Fatalf("satl node drain: exit %d\n%s", code, out)
	}
	f.awaitSuccessors(tasks...)
}

// activateNodes undoes a drain. The tasks stay where they are.
func (f *frontedSite) activateNodes() {
	for _, n := range f.nodes[0].clusterNodes() {
		f.nodes[0].docker("node", "update", "--availability", "active", n.ID)
	}
}

// breakTask makes a task answer its probe and all requests with 503.
func (f *frontedSite) breakTask() (verdict time.Time) {
	i, tasks := f.victim()
	begun := time.Now()
	f.nodes[i].makeUnhealthy(taskHostname(tasks[0]))
	f.awaitSuccessors(tasks[0])
	for _, e := range f.nodes[i].events(begun, "") {
		if e.Action == "health_status: unhealthy" && e.Actor.ID == tasks[0].Status.ContainerStatus.ContainerID {
			return time.Unix(0, e.TimeNano)
		}
	}
	f.t.Fatal("the task was replaced without a verdict")
	return verdict
}

// crashTask kills the process of a task.
func (f *frontedSite) crashTask() (crashed time.Time) {
	i, tasks := f.victim()
	c := f.nodes[i].awaitHealth(time.Minute, taskHostname(tasks[0]), "healthy")
	crashed = time.Now()
	if err := syscall.Kill(c.State.Pid, syscall.SIGKILL); err != nil {
		f.t.Fatal(err)
	}
	f.awaitSuccessors(tasks[0])
	return crashed
}

// loseNode cuts the link of a node, and waits until its tasks run elsewhere.
func (f *frontedSite) loseNode() (lost time.Time) {
	i, tasks := f.victim()
	lost = time.Now()
	f.cut(i, true)
	eventually(f.t, 3*time.Minute, "the tasks of the lost node are replaced", func() bool {
		all, err := f.nodes[0].tryTasks("web") // the lost ones may still be shown as running
		return err == nil && len(slices.DeleteFunc(all, func(t task) bool { return notRunning(t) || t.NodeID == tasks[0].NodeID })) == webReplicas
	})
	return lost
}
