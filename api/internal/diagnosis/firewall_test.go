// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/hostdrops"
	"satld/network"
	"satld/swarmspec"
)

func TestDroppedTraffic(t *testing.T) {
	const healthy, port, others = "healthy: all tasks serve", "degraded: ufw on node n1 drops the connections of other hosts to port 8080/tcp",
		"degraded: ufw on node n1 drops the connections of other services to it"
	ufw := hostdrops.Drop{Published: true, Virtual: true}
	local := func(n neighbours) func(*world) {
		return func(w *world) { w.Service.Endpoint.Ports[0].Name, w.neighbours = "@addresses=127.0.0.1", n }
	}
	for name, c := range map[string]struct {
		node    string
		drop    hostdrops.Drop
		arrange func(*world)
		want    string
	}{
		"a published port":                  {"n1", ufw, func(*world) {}, port},
		"on a node without its task":        {"n2", ufw, func(*world) {}, healthy},
		"ports pass":                        {"n1", hostdrops.Drop{Virtual: true, Direct: true}, func(*world) {}, healthy},
		"alone, behind a proxy of the host": {"n1", ufw, local(noNeighbours), healthy},
		"reached at its address":            {"n1", ufw, local(byAddress), healthy},
		"the same with br_netfilter":        {"n1", hostdrops.Drop{Direct: true}, local(byAddress), others},
		"reached at its virtual IP":         {"n1", ufw, local(byVirtualIP), others},
		"the PROXY protocol": {"n1", ufw, func(w *world) {
			w.Service.Spec.Annotations.Labels = map[string]string{swarmspec.LabelProxyProtocol: "v2"}
		}, healthy},
		"in the host's network": {"n1", ufw, func(w *world) {
			w.Service.Spec.Task.Networks = []*api.NetworkAttachmentConfig{{Target: network.HostID}}
		}, healthy},
	} {
		w := newWorld()
		w.Service.Endpoint = &api.Endpoint{Ports: []*api.PortConfig{{PublishedPort: 8080, TargetPort: 80}}}
		c.arrange(w)
		w.task(api.TaskStateRunning, 3, 0)
		c.drop.Firewall, c.drop.Fix = "ufw", "ufw route allow in on satl0"
		label, err := hostdrops.Report{Drops: []hostdrops.Drop{c.drop}}.Encode()
		if err != nil {
			t.Fatal(err)
		}
		w.Nodes[c.node].Description.Engine = &api.EngineDescription{Labels: map[string]string{hostdrops.Label: label}}
		d := w.after(time.Hour)
		if got := fmt.Sprint(d.State, ": ", d.Summary); got != c.want || d.Problem != nil && !strings.Contains(d.Problem.Advice, c.drop.Fix) {
			t.Errorf("%s: got %s with %+v, want %s", name, got, d.Problem, c.want)
		}
	}
}
