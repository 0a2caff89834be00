// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"context"
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	engine "satld/api"
	"satld/api/satl"
	"satld/internal/model/deploys"
	"satld/internal/model/portclaims"
)

// agreeingLeader accepts every deploy, and writes nothing.
type agreeingLeader struct{ *fakeCluster }

func (agreeingLeader) RunDeploy(context.Context, deploys.Request) (satl.DeployStatus, error) {
	return satl.DeployStatus{}, nil
}

// shopService is a service of the stack shop. Each of its parts is JSON for further fields, with a comma at its end.
type shopService struct{ labels, container, task, spec string }

func (s shopService) named(name string) string {
	return fmt.Sprintf(`{%s"Name":"shop_%s","Labels":{%s"com.docker.stack.namespace":"shop"},"TaskTemplate":{%s"ContainerSpec":{%s"Image":"bb:1"}}}`,
		s.spec, name, s.labels, s.task, s.container)
}

func publishes(port int, mode string) string {
	return fmt.Sprintf(`"EndpointSpec":{"Ports":[{"TargetPort":80,"PublishedPort":%d,"PublishMode":%q}]},`, port, mode)
}

func inNetwork(name string) string { return `"Networks":[{"Target":"` + name + `"}],` }

func withReplicas(n int) string { return fmt.Sprintf(`"Mode":{"Replicated":{"Replicas":%d}},`, n) }

// storeContent returns all objects of the cluster as text.
func (f *fixture) storeContent(t *testing.T) string {
	t.Helper()
	var snapshot *api.StoreSnapshot
	var err error
	f.cluster.store.View(func(tx store.ReadTx) { snapshot, err = f.cluster.store.Save(tx) })
	if err != nil {
		t.Fatal(err)
	}
	return snapshot.String()
}

func TestDryRunWarnsLikeTheDeploy(t *testing.T) {
	const busyPort, claimedPort = 8081, 8082
	const ownData = `"Mounts":[{"Type":"volume","Source":"data-{{.Task.Slot}}","Target":"/data"}],`
	jailAddr := netip.MustParseAddr("192.0.2.7")
	claims, err := portclaims.Report{
		Addrs: []netip.Addr{jailAddr}, Claims: []portclaims.Claim{{By: "jail www", First: claimedPort, Last: claimedPort, Addrs: []netip.Addr{jailAddr}}},
	}.Encode()
	if err != nil {
		t.Fatal(err)
	}
	for want, c := range map[string]struct {
		before  *shopService // it has one running task
		next    shopService
		network string // the deploy creates it
	}{
		"healthcheck":                   {next: shopService{spec: publishes(8080, "ingress")}},
		"which does not exist yet":      {next: shopService{labels: `"satl.health.requires":"db",`}},
		"is in use by a process":        {next: shopService{spec: publishes(busyPort, "ingress")}},
		"jail www":                      {next: shopService{spec: publishes(claimedPort, "ingress")}},
		"ports are discarded":           {next: shopService{task: inNetwork("host"), spec: publishes(8080, "host")}},
		"gets more access to its host":  {before: &shopService{}, next: shopService{task: inNetwork("host")}},
		"each canary needs a free node": {next: shopService{labels: `"satl.update.canaries":"1",`, spec: publishes(8080, "host")}},
		"does not have the device": {
			next: shopService{container: `"Labels":{"satl.options":"{\"devices\":[{\"PathOnHost\":\"/dev/absent\",\"PathInContainer\":\"/dev/absent\",\"CgroupPermissions\":\"rwm\"}]}"},`},
		},
		"which is not encrypted": {
			next:    shopService{task: inNetwork("back"), spec: publishes(8080, "ingress")},
			network: `{"Name":"back","Driver":"overlay","Options":{"encrypted":""}}`,
		},
		"all its networks are internal": {
			next:    shopService{task: inNetwork("back"), spec: publishes(8080, "host")},
			network: `{"Name":"back","Driver":"overlay","Internal":true}`,
		},
		"no filter stands in front": {
			next:    shopService{task: `"Networks":[{"Target":"lan","DriverOpts":{"ipv4_address":"192.0.2.50"}}],`},
			network: lanRequest,
		},
		"keeps 1 of 3 replicas": {
			before: &shopService{container: ownData, spec: withReplicas(3)},
			next:   shopService{container: ownData, spec: withReplicas(1)},
		},
		"which this update stops first": {before: &shopService{}, next: shopService{container: `"Env":["A=1"],`}},
	} {
		t.Run(want, func(t *testing.T) {
			f := newFixture(t, func(c *engine.Config) { c.Cluster = agreeingLeader{c.Cluster.(*fakeCluster)} })
			f.portBusy = func(_ string, port uint32) bool { return port == busyPort }
			f.cluster.update(t, func(tx store.Tx) error {
				node := store.GetNode(tx, fakeNodeID)
				node.Description.Engine.Labels[portclaims.Label] = claims
				return store.UpdateNode(tx, node)
			})
			if c.before != nil {
				id, _ := f.create(t, c.before.named("web"))
				f.runTasks(t, id, 1)
			}
			spec, before := c.next.named("web"), f.storeContent(t)
			stack := `{"Networks":[` + c.network + `],"Services":[` + spec + `]}`
			f.must(t, 204, "POST", "/satl/v1/stacks/check", stack)
			dry := into[satl.StackWarnings](t, f.must(t, 200, "POST", "/satl/v1/stacks/warnings", stack))
			f.must(t, 200, "POST", "/satl/v1/stacks/warnings", `{"Services":[`+spec+`]}`) // as satl 0.7.0 asks
			if after := f.storeContent(t); after != before {
				t.Errorf("the dry run has changed the store from\n%s\nto\n%s", before, after)
			}

			if c.network != "" {
				f.must(t, 201, "POST", "/networks/create", c.network)
			}
			deployed := into[satl.StackWarnings](t, f.must(t, 200, "POST", "/satl/v1/stacks/shop/deploys", `{"Services":[{"Spec":`+spec+`}]}`))
			if !reflect.DeepEqual(dry, deployed) || !strings.Contains(strings.Join(dry.Warnings, "\n"), want) {
				t.Errorf("the dry run says\n%q\nand the deploy\n%q", dry, deployed)
			}
		})
	}
}

func TestDryRunRefusesLikeTheDeploy(t *testing.T) {
	f := newFixture(t)
	f.create(t, shopService{labels: `"satl.start.after":"web","satl.health.requires":"web",`, spec: publishes(8080, "ingress")}.named("db"))
	f.create(t, `{"Name":"shop_other","TaskTemplate":{"ContainerSpec":{"Image":"bb:1"}}}`)
	for _, c := range []struct {
		spec   string
		status int
		says   string
	}{
		{shopService{labels: `"satl.start.after":"db",`}.named("web"), 400, "would wait for each other"},
		{shopService{labels: `"satl.health.requires":"db",`}.named("web"), 400, "would require each other"},
		{shopService{task: `"Networks":[{"Target":"bridge"},{"Target":"bridge"}],`}.named("web"), 400, "is listed twice"},
		{shopService{task: inNetwork("none")}.named("web"), 501, "without a network"},
		{shopService{spec: publishes(8080, "ingress")}.named("web"), 400, "already in use by service 'shop_db'"},
		{shopService{spec: `"Mode":{"Global":{}},`}.named("db"), 400, "mode change is not allowed"},
		{shopService{}.named("other"), 409, "is not part of stack shop"},
	} {
		f.refused(t, c.status, c.says, "POST", "/satl/v1/stacks/warnings", `{"Services":[`+c.spec+`]}`)
	}
}

// A client previews each service of a deploy by itself, although the deploy changes them together.
func TestServicesExchangeTheirStartOrder(t *testing.T) {
	f := newFixture(t)
	f.create(t, shopService{}.named("db"))
	f.create(t, shopService{labels: `"satl.start.after":"db",`}.named("web"))
	db := shopService{labels: `"satl.start.after":"web",`}.named("db")
	f.must(t, 200, "POST", "/satl/v1/stacks/warnings", `{"Services":[`+db+`,`+shopService{}.named("web")+`]}`)
	f.must(t, 200, "POST", "/satl/v1/services/shop_db/preview", db)
}
