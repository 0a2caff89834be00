// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	engine "satld/api"
	"satld/api/satl"
	"satld/internal/host/platform"
	"satld/internal/model/condition"
	"satld/traffic/redirect"
)

// fakeFilter is the table of a node, and its pf.conf.
type fakeFilter struct {
	picksAll, behind, lasting bool
	failure                   error
	problem                   string
	blocked                   uint16
}

func (f fakeFilter) Choice(string) (condition.Choice, bool) { return condition.Choice{}, f.picksAll }
func (f fakeFilter) WriteFailure() (bool, error)            { return f.lasting, f.failure }
func (f fakeFilter) Review(context.Context) error           { return nil }
func (f fakeFilter) Problem() string                        { return f.problem }

func (f fakeFilter) Flush(context.Context) error {
	if f.behind {
		return context.DeadlineExceeded
	}
	return nil
}

func (f fakeFilter) Blocked() []redirect.Key {
	return []redirect.Key{redirect.Port{Proto: "tcp", Published: f.blocked}.Key()}
}

func (f fakeFilter) use(c *engine.Config) { c.Routes, c.Ruleset = f, f }

// createRouted creates a service with a task on a node. Its port is in the routing mesh, unless it is 0.
func (f *fixture) createRouted(t *testing.T, name, node string, port uint32, edit func(*api.Service, *api.Task)) {
	t.Helper()
	id, _ := f.create(t, fmt.Sprintf(`{"Name": %q, "TaskTemplate": {"ContainerSpec": {"Image": "app:1"}}}`, name))
	f.runTasks(t, id, 1)
	f.cluster.update(t, func(tx store.Tx) error {
		svc, task := store.GetService(tx, id), store.GetTask(tx, id[:20]+"1")
		task.NodeID = node
		if port != 0 {
			svc.Endpoint = &api.Endpoint{Ports: []*api.PortConfig{{PublishedPort: port, TargetPort: 80}}}
		}
		if edit != nil {
			edit(svc, task)
		}
		return errors.Join(store.UpdateService(tx, svc), store.UpdateTask(tx, task))
	})
}

func (f *fixture) obstacles(t *testing.T, services ...string) string {
	t.Helper()
	var lines []string
	for _, o := range into[satl.Routing](t, f.must(t, 200, "GET", "/satl/v1/routing?"+url.Values{"service": services}.Encode(), "")).Obstacles {
		lines = append(lines, fmt.Sprintf("%s %s: %s", o.Kind, o.Services, o.Cause))
	}
	return strings.Join(lines, "\n")
}

func TestRoutingOfAnotherNode(t *testing.T) {
	const all, drops = "[client server stopping web]", "pf drops connections to 8080/tcp"
	denied := errors.New("permission denied")
	for want, filter := range map[string]fakeFilter{
		"": {problem: "pf drops connections to 22/tcp", blocked: 22},
		"behind " + all + ": node w1 is still writing its packet filter":                                        {behind: true},
		"behind " + all + ": node w1 has failed to write its packet filter, and tries again: permission denied": {failure: denied},
		"fails " + all + ": node w1 cannot write its packet filter, and keeps trying: permission denied":        {failure: denied, lasting: true},
		"fails " + all + ": on node w1, pf is disabled":                                                         {problem: "pf is disabled"},
		"fails [web]: on node w1, " + drops:                                                                     {problem: drops, blocked: 8080},
		"old-task [stopping]: node w1 still sends connections to a task that is to stop":                        {picksAll: true},
	} {
		f := newFixture(t)
		f.addNode(t, "worker", "w1", api.NodeStatus_READY, newFixture(t, filter.use).server)
		f.addNode(t, "lost", "lost", api.NodeStatus_DOWN, nil)
		join := func(network string) func(*api.Service, *api.Task) {
			return func(s *api.Service, _ *api.Task) {
				s.Spec.Task.Networks = []*api.NetworkAttachmentConfig{{Target: network}}
			}
		}
		f.createRouted(t, "web", fakeNodeID, 8080, nil)
		f.createRouted(t, "stopping", fakeNodeID, 8081, func(_ *api.Service, task *api.Task) { task.DesiredState = api.TaskStateShutdown })
		f.createRouted(t, "client", "worker", 0, join("shared"))
		f.createRouted(t, "server", fakeNodeID, 0, join("shared"))
		f.createRouted(t, "apart", fakeNodeID, 0, join("other"))
		if got := f.obstacles(t, "web", "stopping", "client", "server", "apart", "removed"); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestRoutingOfNodeThatDoesNotAnswer(t *testing.T) {
	f := newFixture(t)
	f.addNode(t, "worker", "w1", api.NodeStatus_READY, nil)
	f.createRouted(t, "web", fakeNodeID, 8080, nil)
	if got := f.obstacles(t, "web"); !strings.HasPrefix(got, "unknown [web]: cannot check the packet filter of node w1: ") {
		t.Errorf("without a label: %s", got)
	}
	f.cluster.update(t, func(tx store.Tx) error {
		n := store.GetNode(tx, "worker")
		n.Description.Engine = &api.EngineDescription{Labels: map[string]string{platform.FilterLabel: "pf is disabled"}}
		return store.UpdateNode(tx, n)
	})
	if got := f.obstacles(t, "web"); got != "fails [web]: on node w1, pf is disabled" {
		t.Errorf("with a label: %s", got)
	}
}

// The docker CLI reports success as soon as it has seen the tasks run for the monitor time.
func TestProgressBarWaitsForPacketFilter(t *testing.T) {
	path := "/v1.51/tasks?filters=" + url.QueryEscape(`{"service": {"web": true}, "_up-to-date": {"true": true}}`)
	open := func(filter fakeFilter) *fixture {
		f := newFixture(t, filter.use)
		f.createRouted(t, "web", fakeNodeID, 8080, nil)
		return f
	}
	for want, filter := range map[swarm.TaskState]fakeFilter{swarm.TaskStateRunning: {}, swarm.TaskStateStarting: {behind: true}} {
		if tasks := into[[]swarm.Task](t, open(filter).must(t, 200, "GET", path, "")); len(tasks) != 1 || tasks[0].Status.State != want {
			t.Errorf("want one task that is %s: %+v", want, tasks)
		}
	}
	open(fakeFilter{failure: errors.New("permission denied"), lasting: true}).must(t, 409, "GET", path, "")
}
