// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/loadgen"
)

// event is something that happens to the services of a site while clients send requests.
type event struct {
	name     string
	planned  bool
	minNodes int
	// run sets target.hit, and returns when the cluster has converged.
	run func([]*target)
	// These may be nil. prepare runs before the load begins, and undo after it has ended. clients replaces the selected clients.
	prepare, clients func([]*harness.FrontedSite)
	undo             func([]*target)
}

// availabilityMatrix has the events in their order. The restart is first, so that Traefik learns of the
// others through a socket that was mounted before it. The reboot is last, because it ends the proxies.
var availabilityMatrix = []event{
	{name: "restart", planned: true, run: together(restartDaemons)},
	{name: "flush", planned: true, run: together(flushRules)},
	{name: "update", planned: true, run: each(func(t *target) { beginUpdate(t.FrontedSite) }, awaitAllReplaced)},
	{name: "rollback", planned: true, prepare: ensureUpdated, run: each(beginRollback, awaitAllReplaced)},
	{name: "scale-down", planned: true, run: scaleTo(1), undo: scaleTo(harness.WebReplicas)},
	{name: "unhealthy", run: afterProbe(process.answer503, awaitReplaced)},
	{name: "closed-listener", run: afterProbe(process.closeListener, awaitReplaced)},
	{name: "frozen", run: afterProbe(process.freeze, awaitReplaced)},
	{name: "unready", run: afterProbe(process.makeUnready, awaitWithdrawn), undo: each(func(t *target) { t.victim.makeReady() }, awaitReturned)},
	{name: "crash", run: each(func(t *target) { t.victim.signal(syscall.SIGKILL) }, awaitReplaced)},
	{name: "drain", planned: true, minNodes: 3, run: together(drainNode), undo: activateNode},
	{name: "lost-machine", minNodes: 3, run: together(loseNode), undo: reconnectNode},
	{name: "reboot", planned: true, minNodes: 3, clients: balanceNodes, run: together(rebootNodes)},
}

// target is a service during an event.
type target struct {
	*harness.FrontedSite
	tasks  []harness.Task // before the event
	victim process        // the task that a fault hits
	hit    time.Time      // when the event began for this service
}

// chooseTargets chooses victims on the last node that has a task of each service. In a cluster that is not the
// node of the proxies.
func chooseTargets(services []*harness.FrontedSite) (targets []*target) {
	s := services[0].Site
	s.T.Helper()
	for _, f := range services {
		targets = append(targets, &target{FrontedSite: f, tasks: awaitTasks(f, harness.WebReplicas)})
	}
	for node := len(s.Nodes) - 1; node >= min(1, len(s.Nodes)-1); node-- {
		id := harness.Node(s.T, s.Nodes[node])
		there := func(t harness.Task) bool { return t.NodeID == id }
		if !slices.ContainsFunc(targets, func(t *target) bool { return !slices.ContainsFunc(t.tasks, there) }) {
			for _, t := range targets {
				t.victim = locate(t.FrontedSite, t.tasks[slices.IndexFunc(t.tasks, there)])
			}
			return targets
		}
	}
	s.T.Fatal("no node but the first has a task of each service")
	return nil
}

// together returns the run of an event that hits all services at once.
func together(run func(*harness.Site, []*target)) func([]*target) {
	return func(targets []*target) {
		for _, t := range targets {
			t.hit = time.Now()
		}
		run(targets[0].Site, targets)
	}
}

// each returns the run of an event that begins for all services before it waits for any.
func each(begin, await func(*target)) func([]*target) {
	return func(targets []*target) {
		for _, t := range targets {
			t.hit = time.Now()
			begin(t)
		}
		for _, t := range targets {
			await(t)
		}
	}
}

// afterProbe returns the run of a fault that begins just after the readiness probe has passed, so that runs are comparable.
func afterProbe(fault func(process), await func(*target)) func([]*target) {
	return each(func(t *target) {
		t.victim.get("/next?of=/ready")
		t.hit = time.Now()
		fault(t.victim)
	}, await)
}

func awaitReplaced(t *target)    { awaitSuccessors(t.FrontedSite, t.victim.Task) }
func awaitAllReplaced(t *target) { awaitSuccessors(t.FrontedSite, t.tasks...) }
func awaitWithdrawn(t *target)   { awaitTasks(t.FrontedSite, harness.WebReplicas-1) }
func awaitReturned(t *target)    { awaitTasks(t.FrontedSite, harness.WebReplicas) }
func beginRollback(t *target)    { t.Nodes[0].Docker("service", "rollback", "-d", "-q", t.Service) }

// restartDaemons restarts satld on one node after the other, as in an upgrade.
func restartDaemons(s *harness.Site, _ []*target) {
	for _, d := range slices.Backward(s.Nodes) {
		d.Term()
		d.Start()
		awaitNodes(s)
	}
}

// flushRules does five times on each node what a firewall's reload does.
func flushRules(s *harness.Site, _ []*target) {
	for range 5 {
		for _, d := range s.Nodes {
			onNode(d, "nft", "flush", "ruleset")
		}
		for _, d := range s.Nodes {
			harness.Eventually(s.T, time.Minute, "the table is back", func() bool {
				return slices.ContainsFunc(strings.Fields(onNode(d, "nft", "list", "tables", "ip")), func(table string) bool {
					return strings.HasPrefix(table, "satl_") && !strings.HasSuffix(table, "_standby")
				})
			})
		}
	}
}

// onNode runs a command in a node's network, and returns its output.
func onNode(d *harness.Daemon, argv ...string) string {
	d.T.Helper()
	argv = d.InNamespace(argv...)
	out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput()
	if err != nil {
		d.T.Fatalf("%s: %v\n%s", argv, err, out)
	}
	return string(out)
}

// ensureUpdated gives the services a version to roll back to.
func ensureUpdated(services []*harness.FrontedSite) {
	if services[0].Nodes[0].Service(services[0].Service).Spec.TaskTemplate.ContainerSpec.Env == nil {
		each(func(t *target) { beginUpdate(t.FrontedSite) }, awaitAllReplaced)(chooseTargets(services))
	}
}

// scaleTo returns the run that changes the number of tasks, and waits until the nodes run that many containers.
func scaleTo(n int) func([]*target) {
	return each(func(t *target) { t.Nodes[0].Docker("service", "scale", "-d", t.Service+"="+strconv.Itoa(n)) }, func(t *target) {
		awaitTasks(t.FrontedSite, n)
		awaitUnderLoad(t.FrontedSite, time.Minute, "the surplus containers have ended", func() bool {
			running := 0
			for _, d := range t.Nodes {
				var containers []struct{}
				d.MustCall("GET", "/containers/json?filters="+url.QueryEscape(`{"label":["com.docker.swarm.service.name=`+t.Service+`"]}`), nil, &containers)
				running += len(containers)
			}
			return running == n
		})
	})
}

// drainNode drains the node of the victims, and waits until their tasks have ended.
func drainNode(s *harness.Site, targets []*target) {
	if out, code := s.Nodes[0].Satl("node", "drain", targets[0].victim.NodeID); code != 0 {
		s.T.Fatalf("satl node drain: exit %d\n%s", code, out)
	}
	for _, t := range targets {
		awaitReplaced(t)
	}
}

// activateNode undoes a drain. The tasks stay where they are.
func activateNode(targets []*target) {
	targets[0].Nodes[0].Docker("node", "update", "--availability", "active", targets[0].victim.NodeID)
}

// loseNode cuts the link of the victims' node, and waits until its tasks run elsewhere.
func loseNode(s *harness.Site, targets []*target) {
	s.Cut(targets[0].victim.node, true)
	for _, t := range targets {
		awaitUnderLoad(t.FrontedSite, 3*time.Minute, "the tasks of the lost node are replaced", func() bool {
			all, err := s.Nodes[0].TryTasks(t.Service) // the lost ones may still be shown as running
			return err == nil && len(slices.DeleteFunc(all, func(x harness.Task) bool { return harness.NotRunning(x) || x.NodeID == t.victim.NodeID })) == harness.WebReplicas
		})
	}
}

func reconnectNode(targets []*target) {
	targets[0].Cut(targets[0].victim.node, false)
	awaitNodes(targets[0].Site)
}

const (
	// appsPort is that of --apps-addr.
	appsPort = 9324
	// bootTime is how long a machine is off in a reboot.
	bootTime = 5 * time.Second
)

func portHealthPath(f *harness.FrontedSite) string {
	return fmt.Sprintf("/satl/v1/ports/%d/health", webPort+f.PortOffset)
}

// balanceNodes replaces the clients by those of an HAProxy that is in front of all nodes, on the client's machine.
func balanceNodes(services []*harness.FrontedSite) {
	s, config := services[0].Site, haproxyDefaults
	for _, f := range services {
		config += fmt.Sprintf("listen %s\n bind 127.0.0.1:%d\n option httpchk GET %s\n", f.Service, webPort+f.PortOffset, portHealthPath(f))
		for i := range s.Nodes {
			config += fmt.Sprintf(" server node%d %s:%d check port %d\n", i, s.Addr(i), webPort+f.PortOffset, appsPort)
		}
		awaitTasks(f, harness.WebReplicas)
		awaitPortHealth(f)
	}
	startHAProxy(s, s.ClientNS(), config)
	for _, f := range services {
		addr := fmt.Sprint("127.0.0.1:", webPort+f.PortOffset)
		f.Clients = nil
		addClients(f, "haproxy", s.ClientNS(), addr, addr)
	}
}

// awaitPortHealth waits until all nodes say that they serve the service's port.
func awaitPortHealth(f *harness.FrontedSite) {
	for i := range f.Nodes {
		c := harness.WebClient{NS: f.ClientNS(), Addr: fmt.Sprintf("%s:%d", f.Addr(i), appsPort)}
		harness.Eventually(f.T, time.Minute, c.Addr+portHealthPath(f)+" answers 200", func() bool { return len(askOnce(c, portHealthPath(f)).Failures) == 0 })
	}
}

// rebootNodes shuts one node after the other down as its init system would, cuts its power, and starts it again.
func rebootNodes(s *harness.Site, targets []*target) {
	for i, d := range s.Nodes {
		d.Shutdown()
		s.PowerOff(i)
		time.Sleep(bootTime)
		s.Cut(i, false)
		d.Start()
		awaitNodes(s)
		for _, t := range targets {
			awaitTasks(t.FrontedSite, harness.WebReplicas)
			awaitPortHealth(t.FrontedSite)
		}
	}
}

// process is the test server of a task. Its faults take effect at once, without a command in the container.
type process struct {
	harness.Task
	site *harness.Site
	node int
	pid  int
	addr string // in the network front, with the port
}

// locate returns the process of a running task.
func locate(f *harness.FrontedSite, task harness.Task) process {
	f.T.Helper()
	for i, d := range f.Nodes {
		if c, found := d.FindContainer(task.Status.ContainerStatus.ContainerID); found {
			return process{task, f.Site, i, c.State.Pid, c.NetworkSettings.Networks["front"].IPAddress + ":80"}
		}
	}
	f.T.Fatalf("no node has the container of task %s", task.ID)
	return process{}
}

func (p process) signal(sig syscall.Signal) { harness.Signal(p.site.T, p.pid, sig) }
func (p process) tmp() string               { return fmt.Sprintf("/proc/%d/root/tmp/", p.pid) }
func (p process) answer503()                { harness.Touch(p.site.T, p.tmp(), "bad") }
func (p process) closeListener()            { p.signal(syscall.SIGUSR1) }
func (p process) freeze()                   { p.signal(syscall.SIGSTOP) }
func (p process) makeUnready()              { harness.Touch(p.site.T, p.tmp(), "unready") }
func (p process) makeReady()                { must(p.site.T, os.Remove(p.tmp()+"unready")) }

// get returns the answer to a request from the task's node. It may be called from any goroutine.
func (p process) get(path string) (body string) {
	c := harness.WebClient{NS: p.site.NodeNS(p.node), Addr: p.addr}
	r := c.Run(context.Background(), loadgen.Config{Path: path, Rate: 1, Most: 1, Timeout: time.Minute})
	for body := range r.Bodies {
		return body
	}
	p.site.T.Errorf("GET %s of task %s: %s", path, p.ID, r)
	return ""
}
