// SPDX-License-Identifier: BSD-2-Clause

package placement

import (
	"cmp"
	"context"
	"errors"
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/dockerlabel"
	"satld/internal/model/facts"
	"satld/internal/model/portaddr"
	"satld/swarmspec"
)

func portOn(addr string) option {
	return func(t *api.Task) { port(t); t.Endpoint.Ports[0].Name = "@addresses=" + addr }
}

func slot(n uint64) option { return func(t *api.Task) { t.Slot = n } }

func TestHostPortsOnAddresses(t *testing.T) {
	for name, test := range map[string]func(*cluster){
		"different addresses share a node": func(c *cluster) {
			c.add(1, other, portOn("192.0.2.1"))
			c.add(1, portOn("192.0.2.2"))
			c.expect("c")
		},
		"all addresses against one": func(c *cluster) {
			c.add(1, other, portOn("192.0.2.1"))
			c.add(1, port, on("c"))
			c.expect("", "host-mode port already in use on 1 node")
		},
		"a successor waits for the port on the node with the address": func(c *cluster) {
			first := c.add(1, slot(1), portOn("192.0.2.1"))
			c.add(1, slot(1), portOn("192.0.2.1"))
			c.expect("c", "no suitable node (host-mode port already in use on 1 node)")
			c.change(first, failed)
			c.expect("c")
		},
		"further replicas run elsewhere": func(c *cluster) {
			c.add(1, slot(1), portOn("192.0.2.1"))
			c.add(1, slot(2), portOn("192.0.2.1"))
			c.expect("ac")
		},
		"constraints come first": func(c *cluster) {
			c.add(1, portOn("192.0.2.1"), where("node.id==d"))
			c.expect("d")
		},
		"the node with the address is drained": func(c *cluster) {
			c.changeNode("c", func(n *api.Node) { n.Spec.Availability = api.NodeAvailabilityDrain })
			c.add(1, portOn("192.0.2.1"))
			c.expect("a")
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, runOwn, func(c *cluster) {
				c.changeNode("c", func(n *api.Node) { n.Description.Engine.Labels[portaddr.EngineLabel] = "192.0.2.1 192.0.2.2" })
				test(c)
			})
		})
	}
}

// onHost returns the spec of a Compose service of the project shop in the host's network.
func onHost(name string, changes ...func(*api.ServiceSpec)) *api.ServiceSpec {
	spec := &api.ServiceSpec{
		Annotations: api.Annotations{Name: name, Labels: map[string]string{dockerlabel.Stack: "shop"}},
		Task:        api.TaskSpec{Networks: []*api.NetworkAttachmentConfig{{Target: "host"}}, Placement: &api.Placement{}},
		Mode:        &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: 1}},
	}
	facts.MarkCompose(spec.Annotations.Labels)
	for _, change := range changes {
		change(spec)
	}
	return spec
}

// peer creates a service with a task on a node.
func (c *cluster) peer(spec *api.ServiceSpec, node string, options ...option) {
	id := spec.Annotations.Name
	c.write(func(tx store.Tx) error { return store.CreateService(tx, &api.Service{ID: id, Spec: *spec}) })
	c.add(1, append(options, on(node), func(t *api.Task) { t.ServiceID = id })...)
}

func TestHostGroups(t *testing.T) {
	type change = func(*api.ServiceSpec)
	pinnedTo := func(node string) change {
		return func(s *api.ServiceSpec) { s.Task.Placement.Constraints = []string{"node.id==" + node} }
	}
	replicated := func(s *api.ServiceSpec) { s.GetReplicated().Replicas = 2 }
	global := func(s *api.ServiceSpec) { s.Mode = &api.ServiceSpec_Global{Global: &api.GlobalService{}} }
	job := func(s *api.ServiceSpec) {
		s.Mode = &api.ServiceSpec_ReplicatedJob{ReplicatedJob: &api.ReplicatedJob{TotalCompletions: 1}}
		delete(s.Annotations.Labels, facts.Label)
	}
	hasData := func(s *api.ServiceSpec) {
		s.Task.Runtime = &api.TaskSpec_Container{Container: &api.ContainerSpec{Mounts: []api.Mount{{Type: api.MountTypeVolume, Source: "data", Target: "/data"}}}}
	}
	besideD := func(changes ...change) func(*cluster) {
		return func(c *cluster) { c.peer(onHost("db", changes...), "d") }
	}
	drained := func(arrange func(*cluster)) func(*cluster) {
		return func(c *cluster) {
			arrange(c)
			c.changeNode("d", func(n *api.Node) { n.Spec.Availability = api.NodeAvailabilityDrain })
		}
	}
	ranOn := func(node string) func(*cluster) {
		return func(c *cluster) { besideD(hasData)(c); c.add(1, on(node), stopping, failed) }
	}
	stopped := func(s *api.ServiceSpec) { s.GetReplicated().Replicas = 0 }
	hasConfig := func(s *api.ServiceSpec) {
		s.Task.Runtime = &api.TaskSpec_Container{Container: &api.ContainerSpec{Mounts: []api.Mount{{Source: "/srv/db.conf", Target: "/db.conf", ReadOnly: true}}}}
	}
	withdrawOrigin := func(c *cluster) {
		c.changeNode("c", func(n *api.Node) { n.Spec.Annotations.Labels[swarmspec.ReadyLabel] = "false" })
	}
	// Without a rule, a task goes to node a. The deploy has come through node c.
	for name, test := range map[string]struct {
		own     []change
		arrange func(*cluster)
		coming  *api.ServiceSpec
		task    []option
		want    string // "" if it waits for node d
	}{
		"it follows a peer":          {arrange: besideD(), want: "d"},
		"so does a job":              {own: []change{job}, arrange: besideD(), want: "d"},
		"data before age":            {arrange: func(c *cluster) { c.peer(onHost("cache"), "b"); besideD(hasData)(c) }, want: "d"},
		"the first member":           {coming: onHost("db"), want: "c"},
		"a later one's constraint":   {coming: onHost("db", pinnedTo("b")), want: "b"},
		"its own constraint":         {arrange: besideD(), task: []option{where("node.id==b")}, want: "b"},
		"no room beside the peer":    {arrange: func(c *cluster) { c.peer(onHost("db"), "d", reserves(3)) }, task: []option{reserves(3)}, want: "c"},
		"the peer has its port":      {arrange: func(c *cluster) { c.peer(onHost("db"), "d", port) }, task: []option{port}, want: "c"},
		"it waits for a peer's data": {arrange: drained(ranOn("d"))},
		"and for its constraint":     {arrange: drained(besideD(pinnedTo("d")))},
		"not for a free peer":        {arrange: drained(besideD()), want: "c"},
		"not for a config file":      {arrange: drained(besideD(hasConfig)), want: "c"},
		"not for a stopped peer":     {arrange: drained(besideD(hasData, stopped)), want: "c"},
		"not if it ran apart":        {arrange: drained(ranOn("b")), want: "c"},
		"not with a constraint":      {own: []change{func(s *api.ServiceSpec) { s.Task.Placement.Constraints = []string{"node.id!=a"} }}, arrange: drained(ranOn("d")), want: "c"},
		"not with data elsewhere":    {arrange: drained(besideD(hasData)), task: []option{where("node.id==b")}, want: "b"},
		"a withdrawn origin":         {arrange: withdrawOrigin, coming: onHost("db"), want: "a"},
		"alone in its project":       {coming: onHost("web"), want: "a"},
		"several replicas":           {own: []change{replicated}, arrange: besideD(), want: "a"},
		"a replicated neighbour":     {arrange: besideD(replicated), want: "a"},
		"a global neighbour":         {arrange: besideD(global), want: "a"},
		"another project":            {arrange: besideD(func(s *api.ServiceSpec) { s.Annotations.Labels[dockerlabel.Stack] = "blog" }), want: "a"},
		"a stack":                    {arrange: besideD(func(s *api.ServiceSpec) { delete(s.Annotations.Labels, facts.Label) }), want: "a"},
		"another network":            {arrange: besideD(func(s *api.ServiceSpec) { s.Task.Networks = nil }), want: "a"},
	} {
		run := func(ctx context.Context, s *store.MemoryStore) {
			Run(ctx, s, func(store.ReadTx, string) (string, []*api.ServiceSpec) {
				return "c", []*api.ServiceSpec{cmp.Or(test.coming, onHost("web"))}
			})
		}
		t.Run(name, func(t *testing.T) {
			simulate(t, run, func(c *cluster) {
				c.write(func(tx store.Tx) error {
					host := &api.Network{ID: "host", Spec: api.NetworkSpec{DriverConfig: &api.Driver{Name: "host"}}}
					web := store.GetService(tx, "web")
					web.Spec = *onHost("web", test.own...)
					return errors.Join(store.CreateNetwork(tx, host), store.UpdateService(tx, web))
				})
				if test.arrange != nil {
					test.arrange(c)
				}
				c.add(1, test.task...)
				if test.want == "" {
					c.expect("", "no suitable node (1 node not available for new tasks)")
					c.changeNode("d", func(n *api.Node) { n.Spec.Availability = api.NodeAvailabilityActive })
				}
				c.expect(cmp.Or(test.want, "d"))
			})
		})
	}
}
