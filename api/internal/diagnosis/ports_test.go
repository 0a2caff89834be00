// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/internal/host/platform"
	"satld/internal/model/condition"
	"satld/internal/model/policy"
	"satld/internal/model/portaddr"
	"satld/internal/model/portclaims"
	"satld/orchestrator/links"
	"satld/swarmspec"
)

func TestPublishedPorts(t *testing.T) {
	taken := func(w *world) {
		w.Nodes["n2"].Description.Engine = &api.EngineDescription{Labels: map[string]string{platform.TakenPortsLabel: "53/udp 8080/tcp"}}
	}
	claimed := func(w *world, addrs string) {
		report := `{"Addrs":["192.0.2.1","192.0.2.20"],"Claims":[{"By":"jail www","Proto":"tcp","First":8080,"Last":8080,"Addrs":[` + addrs + `]}]}`
		w.Nodes["n2"].Description.Engine = &api.EngineDescription{Labels: map[string]string{portclaims.Label: report}}
	}
	for _, c := range []struct {
		want    string
		arrange func(w *world, t *api.Task)
	}{
		{"healthy: all tasks serve; published port 8080 leads to 80, where nothing listens", func(_ *world, t *api.Task) {
			closed(t, condition.Ports{Some: true, Closed: []condition.ClosedPort{to80}})
		}},
		{"healthy: all tasks serve; published port 8080 leads to 80, where nothing listens", func(_ *world, t *api.Task) {
			t.Spec.GetContainer().CapabilityAdd = []string{"CAP_NET_ADMIN"}
			closed(t, condition.Ports{Closed: []condition.ClosedPort{to80}})
		}},
		{"healthy: all tasks serve; a process of the host has port 8080/tcp on node n2, and answers there whenever no task serves", func(w *world, _ *api.Task) { taken(w) }},
		{"healthy: all tasks serve", func(w *world, _ *api.Task) {
			taken(w)
			w.Service.Endpoint.Ports[0].PublishMode = api.PublishModeHost
		}},
		{"degraded: a process of the host has port 8080/tcp on node n2, and gets the service's clients there", func(w *world, _ *api.Task) {
			taken(w)
			w.Service.Spec.Annotations.Labels = map[string]string{swarmspec.LabelProxyProtocol: "v2"}
		}},
		{"healthy: all tasks serve; a process of the host has port 192.0.2.1:8080/tcp on node n2, and answers there whenever no task serves", func(w *world, _ *api.Task) {
			w.Nodes["n2"].Description.Engine = &api.EngineDescription{Labels: map[string]string{platform.TakenPortsLabel: "192.0.2.1:8080/tcp 192.0.2.3:8080/tcp"}}
			w.Service.Endpoint.Ports[0].Name = "@addresses=192.0.2.1,192.0.2.2" // the nodes have not listed theirs
		}},
		{"healthy: all tasks serve; no node has the address 192.0.2.2, so its ports there do not answer", func(w *world, _ *api.Task) {
			for _, n := range w.Nodes {
				n.Description.Engine = &api.EngineDescription{Labels: map[string]string{portaddr.EngineLabel: "192.0.2.1 192.0.2.20"}}
			}
			w.Service.Endpoint.Ports[0].Name = "@addresses=127.0.0.1,192.0.2.1,192.0.2.2"
		}},
		{"healthy: all tasks serve; port 8080/tcp is published on 192.0.2.1 of node n2: jail www keeps it on 192.0.2.20", func(w *world, _ *api.Task) {
			claimed(w, `"192.0.2.20"`)
		}},
		{"degraded: port 8080/tcp is published on no address of node n2: jail www keeps it on 192.0.2.1, 192.0.2.20", func(w *world, _ *api.Task) {
			claimed(w, `"192.0.2.1","192.0.2.20"`)
		}},
		{"down: has exited with code 0 and is not restarted, so nothing serves port 8080", func(_ *world, t *api.Task) {
			t.Spec.Restart, t.Status.State = &api.RestartPolicy{Condition: api.RestartOnFailure}, api.TaskStateCompleted
		}},
		{"down: no node is ready and active", func(w *world, _ *api.Task) {
			w.Tasks, w.Service.Spec.Mode = nil, &api.ServiceSpec_Global{Global: &api.GlobalService{}}
			for _, n := range w.Nodes {
				n.Spec.Availability = api.NodeAvailabilityDrain
			}
		}},
	} {
		w := newWorld()
		w.Service.Endpoint = &api.Endpoint{Ports: []*api.PortConfig{{PublishedPort: 8080, TargetPort: 80}}}
		c.arrange(w, w.task(api.TaskStateRunning, 3, 0))
		d := w.after(time.Hour)
		got := fmt.Sprint(d.State, ": ", d.Summary)
		for _, n := range d.Notes {
			got += "; " + n.Text
		}
		if got != c.want || len(Suspects(w.Input)) > 0 {
			t.Errorf("got  %s, and asks about %d tasks\nwant %s", got, len(Suspects(w.Input)), c.want)
		}
	}
}

func TestWrongPortDoesNotGetThePresetsTimeToStart(t *testing.T) {
	for name, c := range map[string]struct {
		filled  policy.Settings
		instead []uint16
		broken  bool
	}{
		"it listens elsewhere":   {policy.StartLimit, []uint16{3000}, true},
		"it listens nowhere":     {policy.StartLimit, nil, false},
		"the user's start limit": {0, []uint16{3000}, false},
	} {
		w := newWorld()
		task := w.task(api.TaskStateRunning, 3, 0)
		task.ServiceAnnotations.Labels = map[string]string{policy.LabelDerived: c.filled.String()}
		task.Spec.GetContainer().Labels = map[string]string{"satl.health.tcp": "3000", "satl.health.start-limit": "5m"}
		closed(task, condition.Ports{Closed: []condition.ClosedPort{to80}, Instead: c.instead})
		if d := w.after(2 * time.Minute); d.State.Broken() != c.broken {
			t.Errorf("%s: it is %s: %s", name, d.State, d.Summary)
		}
	}
}

func TestOnlyAProxyExcusesAClosedPort(t *testing.T) {
	published := &api.Endpoint{Ports: []*api.PortConfig{{PublishedPort: 443, TargetPort: 443}}}
	for name, c := range map[string]struct {
		arrange func(web, other *world)
		instead []uint16
		want    satl.State
	}{
		"a proxy":            {func(_, other *world) { other.Service.Endpoint = published }, []uint16{3000}, satl.Healthy},
		"a tunnel":           {func(_, other *world) { other.container().Args = []string{"--url", "http://web:3000"} }, []uint16{3000}, satl.Healthy},
		"it listens nowhere": {func(_, other *world) { other.Service.Endpoint = published }, nil, satl.Down},
		"its database":       {func(*world, *world) {}, []uint16{3000}, satl.Down},
		"in another network": {func(_, other *world) { other.Service.Endpoint, other.Service.Spec.Task.Networks = published, nil }, []uint16{3000}, satl.Down},
		"a published database": {func(web, other *world) {
			other.Service.Endpoint, web.container().Env = published, []string{"DB_HOST=other"}
		}, []uint16{3000}, satl.Down},
	} {
		web, other := newWorld(), newWorld()
		web.Service.Spec.Task.Networks = []*api.NetworkAttachmentConfig{{Target: "back"}}
		other.Service.Spec.Task.Networks = web.Service.Spec.Task.Networks
		c.arrange(web, other)
		closed(web.task(api.TaskStateRunning, 3, 0), condition.Ports{Closed: []condition.ClosedPort{to80}, Instead: c.instead})
		s := store.NewMemoryStore(nil)
		if err := s.Update(func(tx store.Tx) error { return other.save(tx, "other") }); err != nil {
			t.Fatal(err)
		}
		s.View(func(tx store.ReadTx) { web.fronted = links.Fronted(tx, web.Service) })
		s.Close()
		if d := web.after(time.Hour); d.State != c.want {
			t.Errorf("%s: it is %s: %s", name, d.State, d.Summary)
		}
	}
}

func TestNoAdviceProbesAClosedPort(t *testing.T) {
	for ports, want := range map[*condition.Ports]bool{nil: true, {Closed: []condition.ClosedPort{to80}, Instead: []uint16{8000}}: false} {
		w := newWorld()
		w.container().Labels = nil
		w.Service.Endpoint = &api.Endpoint{Ports: []*api.PortConfig{{PublishedPort: 8080, TargetPort: 80}}}
		condition.Condition{Ports: ports}.Put(&w.task(api.TaskStateRunning, 3, 0).Status)
		if notes := w.after(time.Hour).Notes; len(notes) != 1 || strings.Contains(notes[0].Advice, "--health-tcp 80") != want {
			t.Errorf("with the ports %+v: %+v", ports, notes)
		}
	}
}
