// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/cluster/sitecerts"
	"satld/internal/model/condition"
	"satld/internal/model/nodefault"
	"satld/internal/model/route"
	"satld/swarmspec"
)

func TestRoutes(t *testing.T) {
	const day = 24 * time.Hour
	gateway := func(w *world, node string, labels map[string]string) {
		labels[swarmspec.AddrLabel] = "192.0.2.1:2377"
		w.Nodes[node].Description.Engine = &api.EngineDescription{Labels: labels}
	}
	fault := func(label nodefault.Label, routes string) func(*world, *api.Task) {
		return func(w *world, _ *api.Task) {
			w.Service.Spec.Annotations.Labels[route.Label] = routes
			gateway(w, "n2", map[string]string{route.EngineLabel: "80 443", string(label): "its port is taken"})
		}
	}
	certificate := func(source sitecerts.Source, left time.Duration, failure string) func(*world, *api.Task) {
		r := sitecerts.Record{Host: "shop.example.com", Failure: failure, FailingSince: now}
		r.Certificate = sitecerts.Certificate{PEM: []byte("pem"), Source: source, NotAfter: now.Add(left), NotBefore: now.Add(left - 90*day)}
		if source == sitecerts.FromACME || failure != "" {
			r.Thumbprint = "account"
		}
		return func(w *world, _ *api.Task) { w.certificates = []sitecerts.Record{r} }
	}
	closedAt := func(port uint16, bound condition.Binding, instead ...uint16) func(*world, *api.Task) {
		return func(_ *world, t *api.Task) {
			closed(t, condition.Ports{Closed: []condition.ClosedPort{{Proto: "tcp", Target: port, Bound: bound}}, Instead: instead})
		}
	}
	in := func(d time.Duration) string { return now.Add(d).UTC().Format("2006-01-02 15:04 MST") }
	const healthy, refusal = "healthy: all tasks serve", "the CA says: no A record"
	for _, c := range []struct {
		want    string
		arrange func(*world, *api.Task)
	}{
		{healthy, certificate(sitecerts.FromACME, 60*day, "")},
		{healthy, certificate(sitecerts.FromCluster, 60*day, "")},
		{healthy, func(w *world, _ *api.Task) {
			w.certificates = []sitecerts.Record{{Host: "shop.example.com", Thumbprint: "account"}}
		}},
		{"degraded: shop.example.com has no certificate that browsers trust: " + refusal, certificate(sitecerts.FromCluster, 60*day, refusal)},
		{healthy + "; the certificate of shop.example.com is valid until " + in(20*day) + ", and is not renewed: " + refusal, certificate(sitecerts.FromACME, 20*day, refusal)},
		{"degraded: the certificate of shop.example.com expires at " + in(10*day) + ", and is not renewed: " + refusal, certificate(sitecerts.FromACME, 10*day, refusal)},
		{"degraded: the certificate of shop.example.com expires at " + in(10*day), certificate(sitecerts.FromSecret, 10*day, "")},

		{"degraded: the gateway of node n2 does not serve its routes: its port is taken", fault(nodefault.GatewayHTTP, "shop.test")},
		{"degraded: the gateway of node n2 does not serve its routes: its port is taken", fault(nodefault.GatewayHTTPS, "shop.test")},
		{healthy, fault(nodefault.GatewayHTTPS, "http://shop.test")},
		{healthy, func(w *world, _ *api.Task) { gateway(w, "n2", map[string]string{route.EngineLabel: route.Off}) }},
		{"degraded: node n2 runs a release of satld that serves no routes", func(w *world, _ *api.Task) { gateway(w, "n2", map[string]string{}) }},
		{"degraded: its routes answer only on the nodes of its tasks, because these are in no network that spans the cluster", func(_ *world, t *api.Task) { t.Networks = nil }},

		{"down: its route leads to port 80, where nothing listens", closedAt(80, condition.Nowhere)},
		{"down: its route leads to port 80, where nothing listens; the task listens on 3000", closedAt(80, condition.Nowhere, 3000)},
		{"down: its route leads to port 80, where the task listens only on its loopback", closedAt(80, condition.Loopback)},
		{"down: the task listens on 3000, 9090, and nothing says which of them its route leads to", closedAt(0, condition.Nowhere, 3000, 9090)},
		{"down: the task listens on no port outside its loopback, so its route leads nowhere", closedAt(0, condition.Nowhere)},
		{"down: has exited with code 0 and is not restarted, so nothing serves its routes", func(_ *world, t *api.Task) {
			t.Spec.Restart, t.Status.State = &api.RestartPolicy{Condition: api.RestartOnFailure}, api.TaskStateCompleted
		}},
	} {
		w := newWorld()
		w.Service.Spec.Annotations.Labels = map[string]string{route.Label: "shop.example.com"}
		for node := range w.Nodes {
			gateway(w, node, map[string]string{route.EngineLabel: "80 443"})
		}
		task := w.task(api.TaskStateRunning, 3, 0)
		task.Networks = []*api.NetworkAttachment{{Network: &api.Network{Spec: api.NetworkSpec{Ingress: true}}}}
		c.arrange(w, task)
		d := w.after(time.Hour)
		got := fmt.Sprint(d.State, ": ", d.Summary)
		for _, n := range d.Notes {
			got += "; " + n.Text
		}
		if got != c.want {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}
	}
}

func TestOnlyAnUnreachedNameIsAMatterOfDNS(t *testing.T) {
	for _, unreached := range []bool{true, false} {
		w := newWorld()
		w.certificates = []sitecerts.Record{{Host: "shop.example.com", Failure: "refused", Unreached: unreached}}
		if advice := missingCertificate(&w.Input).Words().Advice; strings.HasPrefix(advice, "Check that the DNS records of shop.example.com") != unreached {
			t.Errorf("unreached %t: %s", unreached, advice)
		}
	}
}
