// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/test/e2e/internal/harness"
)

// statusTime is when the status is read, from the start of the load. An outage must show after a minute.
const statusTime = 90 * time.Second

// contender is a way to run a service.
type contender int

const (
	noProbe contender = iota
	defaultProbe
	inCompose
	behindHAProxy
)

func (c contender) String() string { return [...]string{"no-probe", "plain", "compose", "haproxy"}[c] }
func (c contender) port() int      { return 7000 + 100*int(c) }

// overloadRun is one case with one contender.
type overloadRun struct {
	overloadCase
	site       *harness.Site
	node       overloadNode
	contender  contender
	services   []string       // behind HAProxy, each task is a service with its own port
	project    composeProject // of inCompose
	containers []string       // those that run before the event

	work      workDone
	status    satl.Status // at statusTime, with only this service
	kills     int         // tasks that were stopped for their health
	lastState satl.State  // when the load has ended
	rollout   swarm.UpdateState
	downtime  time.Duration // according to the incidents

	deployNamed bool // an incident has the command that undoes the last deploy
}

func (r *overloadRun) create() {
	name := fmt.Sprint(r.name, "-", r.contender)
	if r.contender != behindHAProxy {
		r.addService(name, r.contender.port(), r.replicas)
		return
	}
	for i := range r.replicas {
		r.addService(fmt.Sprint(name, i), r.contender.port()+i, 1)
	}
}

func (r *overloadRun) addService(name string, port, replicas int) {
	files := harness.ControlDir(r.site.T)
	must(r.site.T, os.CopyFS(files, os.DirFS("testdata/overload")))
	if r.contender == inCompose {
		r.addProject(name, files)
		return
	}
	args := []string{
		"service", "create", "-q", "-d", "--no-resolve-image", "--name", name, fmt.Sprint("--replicas=", replicas),
		"--mount=type=bind,readonly,target=/site,source=" + files, // a writable one would be data
	}
	if r.hasPort() {
		args = append(args, harness.Publishes(port)...)
	}
	r.node.Docker(slices.Concat(args, r.contenderFlags(), r.flags, r.server.args)...)
	r.services = append(r.services, name)
}

func (r *overloadRun) contenderFlags() []string {
	switch r.contender {
	case defaultProbe:
		if r.server.slowStart {
			return append([]string{"--health-start-period=1m"}, r.probe...)
		}
		return r.probe
	default:
		if r.server.slowStart {
			return []string{"--update-order=start-first"}
		}
		return nil
	}
}

func (r *overloadRun) haproxyConfig() string {
	config := haproxyDefaults + fmt.Sprintf("listen %s\n bind %s\n option httpchk GET /health\n", r.name, r.addr())
	for i, name := range r.services {
		config += fmt.Sprintf(" server %s %s:%d check\n", name, r.node.addr, r.contender.port()+i)
	}
	return config
}

func (r *overloadRun) hasPort() bool {
	_, visited := r.load.(visitors)
	return visited
}

func (r *overloadRun) addr() string {
	if r.contender == behindHAProxy {
		return fmt.Sprint("127.0.0.1:", r.contender.port())
	}
	return fmt.Sprint(r.node.addr, ":", r.contender.port())
}

// await waits for a condition. It polls slowly, to leave the CPU to the other rows.
func (r *overloadRun) await(what string, ok func() bool) {
	harness.Eventually(r.site.T, 3*time.Minute, what, func() bool {
		if ok() {
			return true
		}
		time.Sleep(500 * time.Millisecond)
		return false
	})
}

func (r *overloadRun) awaitTasks() {
	for _, name := range r.services {
		var running []harness.Task
		r.await("all tasks of "+name+" run", func() bool {
			running = r.node.Running(name)
			return len(running) == r.replicas/len(r.services)
		})
		for _, task := range running {
			r.containers = append(r.containers, task.Status.ContainerStatus.ContainerID)
		}
	}
}

// requireAnswer fails the row if a contender is broken before the event, which would flatter the others.
func (r *overloadRun) requireAnswer() {
	if !r.hasPort() {
		return
	}
	r.await(r.services[0]+" answers", func() bool {
		_, err := r.site.Fetch(r.addr() + "/health")
		return err == nil
	})
}

func (r *overloadRun) play() {
	var all sync.WaitGroup
	if r.event != nil {
		all.Go(func() { r.event(r) })
	}
	all.Go(func() { r.work = r.load.measure(r) })
	all.Go(r.readStatus)
	all.Wait()
	r.readHistory()
}

func (r *overloadRun) readStatus() {
	time.Sleep(min(statusTime, r.load.duration()))
	r.node.MustCall(http.MethodGet, "/satl/v1/status?service="+r.services[0], nil, &r.status)
	service := r.status.Services[0]
	r.site.T.Logf("%s is %s: %s", service.Name, service.State, service.Summary)
}

func (r *overloadRun) readHistory() {
	name := r.services[0]
	var last satl.Status
	r.node.MustCall(http.MethodGet, "/satl/v1/status?service="+name, nil, &last)
	r.lastState = last.Services[0].State
	for _, task := range r.node.Tasks(name) {
		if harness.Failed(task) && strings.Contains(task.Status.Err, "unhealthy") {
			r.kills++
		}
	}
	if update := r.node.Service(name).UpdateStatus; update != nil {
		r.rollout = update.State
		r.site.T.Logf("%s: %s", name, update.Message)
	}
	for _, incident := range r.node.Incidents() {
		if incident.Name == name {
			r.downtime += incident.Downtime
			r.deployNamed = r.deployNamed || slices.ContainsFunc(incident.Causes, namesRollback)
		}
	}
	r.site.T.Logf("the tasks of %s:\n%s", name, r.node.Docker("service", "ps", "--no-trunc", "--format={{.Name}} {{.CurrentState}} {{.Error}}", name))
}

func namesRollback(c satl.Cause) bool {
	return strings.Contains(c.Text, "satl service rollback") || strings.Contains(c.Text, "satl stack rollback")
}

func (r *overloadRun) state() satl.State { return r.status.Services[0].State }
