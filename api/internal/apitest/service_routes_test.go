// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	engine "satld/api"
	"satld/healthcheck"
	"satld/internal/model/policy"
	"satld/internal/model/route"
	"satld/swarmspec"
)

// siteSpec returns a service with some labels of its own and of its containers, and more fields.
func siteSpec(name, ofService, ofContainers, more string) string {
	return fmt.Sprintf(`{"Name": %q, "Labels": {%s}, "TaskTemplate": {"ContainerSpec": {"Image": "app:1", "Labels": {%s}}}%s}`, name, ofService, ofContainers, more)
}

func (f *fixture) updateSite(t *testing.T, id, spec string) (status int, body string) {
	t.Helper()
	status, _, body = f.do(t, "POST", fmt.Sprintf("/services/%s/update?version=%d", id, f.service(t, id).Version.Index), spec)
	return status, body
}

func (f *fixture) setEngineLabels(t *testing.T, nodeID string, labels map[string]string) {
	t.Helper()
	f.cluster.update(t, func(tx store.Tx) error {
		n := store.GetNode(tx, nodeID)
		n.Description.Engine = &api.EngineDescription{Labels: labels}
		return store.UpdateNode(tx, n)
	})
}

const shopRoute = `"satl.route": "shop.test"`

func TestRouteLabelsInEitherPlace(t *testing.T) {
	const both = shopRoute + `, "satl.route.port": "3000"`
	for _, spec := range []string{siteSpec("web", both, "", ""), siteSpec("web", "", both, ""), siteSpec("web", both, both, "")} {
		f := newFixture(t)
		id, _ := f.create(t, spec)
		stored := f.service(t, id).Spec
		ofTasks := stored.TaskTemplate.ContainerSpec.Labels
		if stored.Labels[route.Label] != "shop.test" || stored.Labels[route.LabelPort] != "" || ofTasks[route.LabelPort] != "3000" || ofTasks[route.Label] != "" {
			t.Errorf("%s is stored with %v and %v", spec, stored.Labels, ofTasks)
		}
		// As `docker service update --container-label-add` sends it.
		if status, body := f.updateSite(t, id, siteSpec("web", shopRoute, `"satl.route": "new.test"`, "")); status != 200 || f.service(t, id).Spec.Labels[route.Label] != "new.test" {
			t.Errorf("status %d, %s, labels %v", status, body, f.service(t, id).Spec.Labels)
		}
	}
}

func TestHostCutOffByYAML(t *testing.T) {
	_, warnings := newFixture(t).create(t, siteSpec("web", "", shopRoute+`, "www.shop.test": "", "com.example.flag": ""`, ""))
	if len(warnings) != 1 || !strings.Contains(warnings[0], `"www.shop.test" has no effect: if it is another host`) {
		t.Errorf("warnings: %q", warnings)
	}
}

func TestRouteRefusals(t *testing.T) {
	f := newFixture(t)
	f.create(t, siteSpec("shop", `"satl.route": "shop.test, shop.test/admin"`, "", ""))
	f.addNode(t, "worker", "w1", api.NodeStatus_READY, nil)
	f.setEngineLabels(t, "worker", map[string]string{swarmspec.AddrLabel: "192.0.2.2:2377", route.EngineLabel: "80 443"})
	f.must(t, 201, "POST", "/networks/create", `{"Name": "inner", "Driver": "overlay", "Internal": true}`)
	const other = `"satl.route": "other.test"`
	publishing := func(port int, protocol string) string {
		return fmt.Sprintf(`, "EndpointSpec": {"Ports": [{"Protocol": %q, "PublishedPort": %d, "TargetPort": 80}]}`, protocol, port)
	}
	for _, c := range []struct {
		status     int
		says, spec string
	}{
		{409, "route https://shop.test belongs to service shop", siteSpec("web", `"satl.route": "http://SHOP.test./"`, "", "")},
		{409, "route https://shop.test/admin belongs to service shop", siteSpec("web", "", `"satl.route": "a.test shop.test/admin/"`, "")},
		{409, "port '443' is in use by the gateway, for the route of service 'shop'", siteSpec("web", "", "", publishing(443, "tcp"))},
		{400, "has a wildcard", siteSpec("web", `"satl.route": "*.shop.test"`, "", "")},
		{400, "must name a host", siteSpec("web", "", `"satl.route": ""`, "")},
		{400, "has two values", siteSpec("web", other, `"satl.route": "third.test"`, "")},
		{400, "must be a port from 1 to 65535", siteSpec("web", other, `"satl.route.port": "http"`, "")},
		{400, "did you mean the service label satl.route?", siteSpec("web", `"satl.routes": "other.test"`, "", "")},
		{400, "cannot be used with a job", siteSpec("web", other, "", `, "Mode": {"ReplicatedJob": {}}`)},
		{400, "cannot be used in the host network", siteSpec("web", other, "", `, "Networks": [{"Target": "host"}]`)},
		{400, "networks are all internal", siteSpec("web", other, "", `, "Networks": [{"Target": "inner"}]`)},
		{400, "the gateway speaks plain HTTP", siteSpec("web", other, `"satl.health.https": "/", "satl.health.https.port": "443"`, "")},
	} {
		f.refused(t, c.status, c.says, "POST", "/services/create", c.spec)
	}
	f.create(t, siteSpec("api", `"satl.route": "shop.test/api"`, `"satl.health.http": "/up"`, publishing(443, "udp")))

	f.setEngineLabels(t, "worker", map[string]string{swarmspec.AddrLabel: "192.0.2.2:2377"})
	f.refused(t, 409, "node w1 runs a release of satld without a gateway", "POST", "/services/create", siteSpec("web", other, "", ""))
	if status, body := f.updateSite(t, "shop", siteSpec("shop", shopRoute, "", "")); status != 200 {
		t.Errorf("a service that has routes takes no update: %d, %s", status, body)
	}
}

func TestDefaultsOfARoutedService(t *testing.T) {
	f := newFixture(t)
	check := func(id string, level policy.Level, ejects string) {
		t.Helper()
		f.cluster.Store().View(func(tx store.ReadTx) {
			if labels := store.GetService(tx, id).Spec.Annotations.Labels; policy.Of(labels).Level != level || labels[healthcheck.LabelEject] != ejects {
				t.Errorf("labels %v, want level %v and ejection %q", labels, level, ejects)
			}
		})
	}
	routed, _ := f.create(t, siteSpec("routed", `"satl.route": "routed.test"`, "", ""))
	check(routed, policy.Full, "true")
	declining, _ := f.create(t, siteSpec("declining", `"satl.route": "declining.test", "satl.preset": "none"`, "", ""))
	check(declining, policy.Specification, "")

	// The other defaults would replace its tasks.
	plain, _ := f.create(t, siteSpec("plain", "", "", ""))
	check(plain, policy.SafeRollouts, "")
	if status, body := f.updateSite(t, plain, siteSpec("plain", shopRoute, "", "")); status != 200 {
		t.Fatal(body)
	}
	check(plain, policy.SafeRollouts, "true")
}

// fakeGateway has the routes, or says why not.
type fakeGateway func(context.Context) error

func (g fakeGateway) Await(ctx context.Context, _ []route.Route) error { return g(ctx) }

func TestCommandsWaitForGateways(t *testing.T) {
	for want, gateway := range map[string]fakeGateway{
		"": func(context.Context) error { return nil },
		"behind [web]: the gateway of node w1 does not have the routes yet": func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
		"fails [web]: the gateway of node w1 does not serve the routes: port taken; free the port, or move the gateway in satld.toml": func(context.Context) error {
			return errors.New("port taken")
		},
	} {
		f := newFixture(t)
		f.addNode(t, "worker", "w1", api.NodeStatus_READY, newFixture(t, fakeFilter{}.use, func(c *engine.Config) { c.Gateway = gateway }).server)
		f.createRouted(t, "web", fakeNodeID, 0, func(s *api.Service, _ *api.Task) {
			s.Spec.Annotations.Labels = map[string]string{route.Label: "shop.test"}
		})
		f.createRouted(t, "published", fakeNodeID, 8080, nil)
		if got := f.obstacles(t, "web", "published"); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestCertificateSecretIsChecked(t *testing.T) {
	f := newFixture(t)
	f.refused(t, 400, "must hold a certificate, its chain and its key", "POST", "/secrets/create", `{"Name": "tls", "Labels": {"satl.route.certificate": "true"}, "Data": "aGk="}`)
	f.refused(t, 400, "did you mean satl.route.certificate?", "POST", "/secrets/create", `{"Name": "tls", "Labels": {"satl.route.certficate": "true"}, "Data": "aGk="}`)
	f.refused(t, 404, "no CA for routes yet", "GET", "/satl/v1/routing/ca", "")
}
