// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	dockernet "github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/networkops"
	"satld/executor"
	"satld/image"
	"satld/network"
)

// newNetworkFixture returns a fixture that assigns subnets to networks.
func newNetworkFixture(t *testing.T) *fixture {
	f := newFixture(t)
	next := 0
	f.networks.ensure = func(n network.Network) (network.Network, error) {
		if known, ok := f.networks.Get(n.ID); ok {
			return known, nil
		}
		if !n.Subnet.IsValid() {
			n.Subnet = netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 88, byte(16 * next), 0}), 20)
			next++
		}
		if !n.Gateway.IsValid() {
			n.Gateway = n.Subnet.Addr().Next()
		}
		f.networks.networks = append(f.networks.networks, n)
		return n, nil
	}
	if _, err := f.networks.Ensure(t.Context(), network.Network{ID: network.DefaultID, Name: "satl0"}); err != nil {
		t.Fatal(err)
	}
	return f
}

func (f *fixture) network(t *testing.T, path string) dockernet.Inspect {
	t.Helper()
	return into[dockernet.Inspect](t, f.must(t, 200, "GET", path, ""))
}

func names(list []dockernet.Summary) string {
	var out []string
	for _, n := range list {
		out = append(out, n.Name)
	}
	slices.Sort(out)
	return strings.Join(out, " ")
}

func TestNetworkLifecycle(t *testing.T) {
	f := newNetworkFixture(t)
	made := into[dockernet.CreateResponse](t, f.must(t, 201, "POST", "/networks/create", `{"Name":"back","Driver":"overlay","Labels":{"a":"b"},"Attachable":true,"CheckDuplicate":true}`))
	back := f.network(t, "/networks/back")
	if back.ID != made.ID || back.Driver != "overlay" || back.Scope != "swarm" || back.Labels["a"] != "b" || !back.Attachable ||
		len(back.IPAM.Config) != 1 || back.IPAM.Config[0].Subnet != "10.89.16.0/24" || back.IPAM.Config[0].Gateway != "10.89.16.1" {
		t.Errorf("unexpected back: %+v", back)
	}
	if _, ok := f.networks.Get(made.ID); ok {
		t.Error("created the bridge of an overlay network without an address from the cluster")
	}
	f.must(t, 201, "POST", "/networks/create", `{"Name":"front","IPAM":{"Config":[{"Subnet":"10.99.0.0/24","Gateway":"10.99.0.254"}]},"Internal":true}`)
	front := f.network(t, "/networks/front?scope=local")
	if front.Driver != "bridge" || front.Scope != "local" || front.IPAM.Config[0].Subnet != "10.99.0.0/24" || front.IPAM.Config[0].Gateway != "10.99.0.254" || !front.Internal {
		t.Errorf("unexpected front: %+v", front)
	}
	// The request of clients when a service names front.
	f.refused(t, 404, "network front not found: services need a network with driver overlay, not bridge", "GET", "/networks/front?scope=swarm", "")
	f.refused(t, 409, "network with name back already exists", "POST", "/networks/create", `{"Name":"back"}`)
	for path, want := range map[string]string{
		"/networks":  "back bridge front host ingress none",
		"/networks/": "back bridge front host ingress none",
		`/networks?filters={"driver":["bridge"]}`:            "bridge front",
		`/networks?filters={"name":["ba"]}`:                  "back",
		`/networks?filters={"name":["satl0"]}`:               "bridge",
		`/networks?filters={"id":["` + made.ID + `"]}`:       "back",
		`/networks?filters={"label":["a=b"]}`:                "back",
		`/networks?filters={"scope":["swarm"]}`:              "back ingress",
		`/networks?filters={"type":["custom"]}`:              "back front ingress",
		`/networks?filters={"type":["builtin"]}`:             "bridge host none",
		`/networks?filters={"dangling":["true"]}`:            "back front",
		`/networks?filters={"dangling":["false"]}`:           "bridge host ingress none",
		`/networks?filters={"type":["custom"],"name":["f"]}`: "front",
	} {
		if got := names(into[[]dockernet.Summary](t, f.must(t, 200, "GET", path, ""))); got != want {
			t.Errorf("%s: %s, want %s", path, got, want)
		}
	}
	f.refused(t, 400, "invalid filter 'x'", "GET", `/networks?filters={"x":["y"]}`, "")
	f.refused(t, 400, "'type'='x'", "GET", `/networks?filters={"type":["x"]}`, "")
	f.refused(t, 400, "dangling", "GET", `/networks?filters={"dangling":["perhaps"]}`, "")
	f.must(t, 204, "DELETE", "/networks/"+made.ID[:10], "")
	local := f.network(t, "/networks/front").ID
	f.must(t, 204, "DELETE", "/networks/front", "")
	if _, ok := f.networks.Get(local); ok {
		t.Error("the bridge was not removed")
	}
	f.refused(t, 404, "network back not found", "DELETE", "/networks/back", "")
}

func TestNetworkRefusals(t *testing.T) {
	f := newNetworkFixture(t)
	for body, c := range map[string]struct {
		status int
		says   string
	}{
		`{}`:                                {400, "invalid network name"},
		`{"Name":"a/b","Driver":"overlay"}`: {400, "invalid network name"},
		`{"Name":"host"}`:                   {403, "pre-defined network"},
		`{"Name":"satl0"}`:                  {403, "pre-defined network"},
		`{"Name":"x","Driver":"weave"}`:     {501, `network driver "weave"`},
		`{"Name":"x","Ingress":true}`:       {403, "ingress network can only be global scope network"},
		`{"Name":"x","Driver":"overlay","Ingress":true,"Attachable":true}`:                                     {400, "ingress network cannot be attachable"},
		`{"Name":"x","ConfigOnly":true}`:                                                                       {501, "configuration-only"},
		`{"Name":"x","ConfigFrom":{"Network":"y"}}`:                                                            {501, "configuration-only"},
		`{"Name":"x","Driver":"overlay","IPAM":{"Config":[{"Subnet":"fd00::/64","Gateway":"fd00::9"}]}}`:       {501, "each node is the gateway"},
		`{"Name":"x","Driver":"overlay","IPAM":{"Config":[{"Subnet":"fe80::/64"}]}}`:                           {400, "global or unique local"},
		`{"Name":"x","Driver":"overlay","EnableIPv6":false,"IPAM":{"Config":[{"Subnet":"fd00::/64"}]}}`:        {400, "IPv6 has not been enabled"},
		`{"Name":"x","Options":{"com.docker.network.enable_ipv6":"maybe"}}`:                                    {400, "true or false"},
		`{"Name":"x","IPAM":{"Config":[{"Subnet":"fd00::/64"}]}}`:                                              {400, "IPv6 has not been enabled"},
		`{"Name":"x","EnableIPv6":true,"IPAM":{"Config":[{"Subnet":"fd00::/128"}]}}`:                           {400, "invalid subnet"},
		`{"Name":"x","EnableIPv6":true,"IPAM":{"Config":[{"Subnet":"fd00::/64","Gateway":"fd01::1"}]}}`:        {400, "invalid gateway"},
		`{"Name":"x","EnableIPv6":true,"IPAM":{"Config":[{"Subnet":"fd00::/64","IPRange":"fd01::/80"}]}}`:      {400, "invalid IP range"},
		`{"Name":"x","EnableIPv6":true,"IPAM":{"Config":[{"Subnet":"fd00::/64"},{"Subnet":"fd01::/64"}]}}`:     {501, "more than one subnet"},
		`{"Name":"x","EnableIPv4":false}`:                                                                      {501, "without IPv4"},
		`{"Name":"x","Scope":"global"}`:                                                                        {400, "invalid scope"},
		`{"Name":"x","Driver":"overlay","Options":{"com.docker.network.driver.mtu":"600"}}`:                    {400, "leave 550 bytes for containers, which need 576"},
		`{"Name":"x","Driver":"overlay","Options":{"com.docker.network.driver.mtu":"640","encrypted":""}}`:     {400, "leave 526 bytes"},
		`{"Name":"x","Driver":"overlay","Options":{"com.docker.network.driver.mtu":"65536"}}`:                  {400, "must be an MTU"},
		`{"Name":"x","EnableIPv6":true,"Options":{"com.docker.network.driver.mtu":"1200"}}`:                    {400, "IPv6 needs 1280"},
		`{"Name":"x","Options":{"com.docker.network.driver.mtu":"x"}}`:                                         {400, "must be an MTU"},
		`{"Name":"x","Options":{"com.docker.network.bridge.enable_ip_masquerade":"false"}}`:                    {501, "masquerade"},
		`{"Name":"x","Options":{"com.docker.network.bridge.enable_icc":"x"}}`:                                  {400, "true or false"},
		`{"Name":"x","Driver":"host"}`:                                                                         {403, "only one instance"},
		`{"Name":"x","IPAM":{"Driver":"dhcp"}}`:                                                                {501, "IPAM"},
		`{"Name":"x","IPAM":{"Options":{"a":"b"}}}`:                                                            {501, "IPAM"},
		`{"Name":"x","IPAM":{"Config":[{"Subnet":"10.0.0.0/24"},{"Subnet":"10.0.1.0/24"}]}}`:                   {501, "more than one subnet"},
		`{"Name":"x","Driver":"overlay","IPAM":{"Config":[{"Subnet":"10.0.0.0/24","IPRange":"10.0.0.0/25"}]}}`: {501, "IP ranges"},
		`{"Name":"x","IPAM":{"Config":[{"Subnet":"10.0.0.0/24","IPRange":"10.1.0.0/25"}]}}`:                    {400, "invalid IP range"},
		`{"Name":"x","IPAM":{"Config":[{"Subnet":"10.0.0.0/24","AuxiliaryAddresses":{"a":"10.1.0.1"}}]}}`:      {400, "(a:10.1.0.1) must belong to the master pool"},
		`{"Name":"x","IPAM":{"Config":[{"Subnet":"224.0.0.0/24"}]}}`:                                           {400, "not for hosts"},
		`{"Name":"x","IPAM":{"Config":[{"Gateway":"10.0.0.1"}]}}`:                                              {400, "require a subnet"},
		`{"Name":"x","IPAM":{"Config":[{"Subnet":"10.0.0.0/24","Gateway":"10.1.0.1"}]}}`:                       {400, "invalid gateway"},
	} {
		f.refused(t, c.status, c.says, "POST", "/networks/create", body)
	}
	if n := len(f.networks.networks); n != 1 {
		t.Errorf("%d bridges after refused creations", n)
	}
	f.networks.ensure = func(network.Network) (network.Network, error) {
		return network.Network{}, errdefs.ErrConflict.WithMessage("subnet overlaps")
	}
	f.refused(t, 409, "subnet overlaps", "POST", "/networks/create", `{"Name":"x"}`)
	for _, name := range []string{"host", "none", "bridge", "satl0"} {
		f.refused(t, 403, "cannot be removed", "DELETE", "/networks/"+name, "")
	}
	f.refused(t, 400, "verbose", "GET", "/networks/bridge?verbose=perhaps", "")
}

func TestPredefinedNetworks(t *testing.T) {
	f := newNetworkFixture(t)
	for _, name := range []string{"bridge", "satl0", "default", network.DefaultID, network.DefaultID[:12]} {
		n := f.network(t, "/networks/"+name)
		if n.ID != network.DefaultID || n.Name != "bridge" || n.IPAM.Config[0].Subnet != "10.88.0.0/20" || n.Options["com.docker.network.bridge.name"] != "satl0" {
			t.Errorf("%s: %+v", name, n)
		}
	}
	// A container shows the same network name and is found by both names.
	f.containers.list = func() []executor.Snapshot {
		return []executor.Snapshot{{ID: "c1", Name: "c1", State: executor.Running, Config: &container.Config{}, HostConfig: &container.HostConfig{},
			Endpoints: []executor.Endpoint{{NetworkID: network.DefaultID}},
			Networks:  []network.Attachment{{NetworkID: network.DefaultID, Addr: netip.MustParsePrefix("10.88.0.2/20")}}}}
	}
	for _, name := range []string{"bridge", "satl0"} {
		list := into[[]container.Summary](t, f.must(t, 200, "GET", `/containers/json?filters={"network":["`+name+`"]}`, ""))
		if len(list) != 1 || list[0].NetworkSettings.Networks["bridge"] == nil {
			t.Errorf("%s: %+v", name, list)
		}
	}
	f.containers.list = nil
	if n := f.network(t, "/networks/none"); n.Driver != "null" {
		t.Errorf("default network: got %+v", n)
	}
	host := f.network(t, "/networks/host?scope=swarm")
	if host.Driver != "host" || host.Scope != "swarm" || host.Labels[networkops.PredefinedLabel] != "true" {
		t.Errorf("unexpected host: %+v", host)
	}
	// A service refers to a predefined network by ID, and the store has an object
	// for it.
	f.create(t, `{"Name":"a","TaskTemplate":{"ContainerSpec":{"Image":"bb:1"},"Networks":[{"Target":"`+host.ID+`"}]}}`)
	f.create(t, `{"Name":"b","Networks":[{"Target":"satl0","Aliases":["x"]}],"TaskTemplate":{"ContainerSpec":{"Image":"bb:1"}}}`)
	b := f.service(t, "b")
	if got := b.Spec.TaskTemplate.Networks; len(got) != 1 || got[0].Target != network.DefaultID || got[0].Aliases[0] != "x" {
		t.Errorf("unexpected b.Spec: %+v", b.Spec)
	}
	f.cluster.store.View(func(tx store.ReadTx) {
		if n := store.GetNetwork(tx, host.ID); n == nil || n.Spec.DriverConfig.Name != "host" {
			t.Errorf("host in the store: %+v", n)
		}
		if n := store.GetNetwork(tx, network.DefaultID); n == nil || n.Spec.DriverConfig.Name != "bridge" {
			t.Errorf("default in the store: %+v", n)
		}
	})
	// Those objects do not appear in the list.
	f.create(t, `{"Name":"c","TaskTemplate":{"ContainerSpec":{"Image":"bb:1"}},"EndpointSpec":{"Ports":[{"TargetPort":80,"PublishedPort":8080}]}}`)
	f.create(t, `{"Name":"d","TaskTemplate":{"ContainerSpec":{"Image":"bb:1"}},"EndpointSpec":{"Ports":[{"TargetPort":80,"PublishedPort":8081}]}}`)
	if got := names(into[[]dockernet.Summary](t, f.must(t, 200, "GET", "/networks", ""))); got != "bridge host ingress none" {
		t.Errorf("shown %s", got)
	}
	f.sweep(t)
	if _, ok := f.networks.Get(network.DefaultID); !ok {
		t.Error("swept the default network's bridge")
	}
}

func TestIPv6Network(t *testing.T) {
	f := newNetworkFixture(t)
	f.must(t, 201, "POST", "/networks/create", `{"Name":"chosen","EnableIPv6":true,"IPAM":{"Config":[{"Subnet":"2001:DB8::/64","IPRange":"2001:db8::/96","Gateway":"2001:db8::ffff"},{"Subnet":"10.99.0.0/24"}]}}`)
	made := into[dockernet.CreateResponse](t, f.must(t, 201, "POST", "/networks/create", `{"Name":"private","EnableIPv6":true}`))
	for name, want := range map[string]string{
		"chosen":  "[{10.99.0.0/24  10.99.0.1 map[]} {2001:db8::/64 2001:db8::/96 2001:db8::ffff map[]}]",
		"private": "[{10.88.16.0/20  10.88.16.1 map[]} {" + network.LocalSubnet(made.ID).String() + "   map[]}]",
	} {
		if n := f.network(t, "/networks/"+name); !n.EnableIPv6 || fmt.Sprint(n.IPAM.Config) != want {
			t.Errorf("%s: %t %v, want %s", name, n.EnableIPv6, n.IPAM.Config, want)
		}
	}
}

// TestIngressNetwork removes the ingress network and creates another, as Docker allows.
func TestIngressNetwork(t *testing.T) {
	f := newNetworkFixture(t)
	f.must(t, 200, "POST", "/networks/prune", "")
	if n := f.network(t, "/networks/ingress"); !n.Ingress || n.Driver != "overlay" || n.Scope != "swarm" {
		t.Errorf("unexpected ingress: %+v", n)
	}
	f.must(t, 204, "DELETE", "/networks/ingress", "")
	f.refused(t, 404, "network ingress not found", "GET", "/networks/ingress", "")
	const publishing = `{"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"bb:1"}},"EndpointSpec":{"Ports":[{"TargetPort":80,"PublishedPort":8080}]}}`
	f.refused(t, 400, "service needs ingress network, but no ingress network is present", "POST", "/services/create", publishing)
	f.must(t, 201, "POST", "/networks/create", `{"Name":"mesh","Driver":"overlay","Ingress":true,"IPAM":{"Config":[{"Subnet":"10.99.0.0/24"}]}}`)
	if n := f.network(t, "/networks/mesh"); !n.Ingress {
		t.Errorf("unexpected mesh: %+v", n)
	}
	f.create(t, publishing)
}

func TestWarningOfUnencryptedIngress(t *testing.T) {
	const encrypted = `,"Options":{"encrypted":""}`
	for _, c := range []struct {
		ingress, back, mode string
		want                bool
	}{{"", encrypted, "ingress", true}, {"", encrypted, "host", false}, {"", "", "ingress", false}, {encrypted, encrypted, "ingress", false}} {
		f := newNetworkFixture(t)
		f.must(t, 204, "DELETE", "/networks/ingress", "")
		f.must(t, 201, "POST", "/networks/create", `{"Name":"ingress","Driver":"overlay","Ingress":true`+c.ingress+`}`)
		f.must(t, 201, "POST", "/networks/create", `{"Name":"back","Driver":"overlay"`+c.back+`}`)
		_, warnings := f.create(t, `{"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"bb:1"},"Networks":[{"Target":"back"}]},
			"EndpointSpec":{"Ports":[{"TargetPort":80,"PublishedPort":8080,"PublishMode":"`+c.mode+`"}]}}`)
		if got := strings.Contains(strings.Join(warnings, " "), "not encrypted"); got != c.want {
			t.Errorf("%+v: warnings %q", c, warnings)
		}
	}
}

func TestNetworkInUse(t *testing.T) {
	f := newNetworkFixture(t)
	made := into[dockernet.CreateResponse](t, f.must(t, 201, "POST", "/networks/create", `{"Name":"back","Driver":"overlay"}`))
	if _, err := f.networks.Ensure(t.Context(), network.Network{ID: made.ID, Name: "back"}); err != nil { // as the manager would tell this node
		t.Fatal(err)
	}
	web, _ := f.create(t, `{"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"bb:1"},"Networks":[{"Target":"back"}]}}`)
	f.refused(t, 409, "in use by service web", "DELETE", "/networks/back", "")
	if got := names(into[[]dockernet.Summary](t, f.must(t, 200, "GET", `/networks?filters={"dangling":["true"]}`, ""))); got != "" {
		t.Errorf("dangling %s", got)
	}
	f.cluster.update(t, func(tx store.Tx) error {
		return store.CreateTask(tx, &api.Task{ID: "task1", ServiceID: web, Slot: 1, NodeID: fakeNodeID, DesiredState: api.TaskStateRunning,
			Status: api.TaskStatus{State: api.TaskStateRunning}, ServiceAnnotations: api.Annotations{Name: "web"},
			Networks: []*api.NetworkAttachment{{Network: store.GetNetwork(tx, made.ID), Addresses: []string{"10.88.16.2/20"}}}})
	})
	container := executor.Snapshot{ID: "c1", Name: "web.1.task1", TaskID: "task1", State: executor.Running,
		Endpoints: []executor.Endpoint{{NetworkID: made.ID}},
		Networks:  []network.Attachment{{NetworkID: made.ID, Addr: netip.MustParsePrefix("10.88.16.2/20"), MAC: "02:42:00:00:00:01"}}}
	f.containers.list = func() []executor.Snapshot { return []executor.Snapshot{container} }

	n := f.network(t, "/networks/back?verbose=true")
	if e := n.Containers["c1"]; e.Name != "web.1.task1" || e.IPv4Address != "10.88.16.2/20" || e.MacAddress != "02:42:00:00:00:01" {
		t.Errorf("unexpected n.Containers: %+v", n.Containers)
	}
	if s := n.Services["web"]; len(s.Tasks) != 1 || s.Tasks[0].EndpointIP != "10.88.16.2" || s.VIP != "" { // nothing allocates one here
		t.Errorf("unexpected n.Services: %+v", n.Services)
	}

	// `docker stack rm` removes the service and then its network at once, before the
	// node has stopped the task.
	f.must(t, 200, "DELETE", "/services/web", "")
	told := make(chan error, 1)
	go func() {
		told <- f.cluster.store.Update(func(tx store.Tx) error {
			task := store.GetTask(tx, "task1")
			task.DesiredState = api.TaskStateRemove
			return store.UpdateTask(tx, task)
		})
	}()
	f.networks.remove = func(string) error { return errdefs.ErrConflict.WithMessage("attached") }
	f.must(t, 204, "DELETE", "/networks/back", "")
	if err := <-told; err != nil {
		t.Fatal(err)
	}
	f.refused(t, 404, "not found", "GET", "/networks/back", "")
	if _, ok := f.networks.Get(made.ID); !ok {
		t.Fatal("bridge removed while a container uses it")
	}
	f.networks.remove = nil
	f.sweep(t)
	if _, ok := f.networks.Get(made.ID); ok {
		t.Error("the bridge was not removed")
	}

	// As in Docker, containers can join a network only if it is attachable.
	f.must(t, 201, "POST", "/networks/create", `{"Name":"closed","Driver":"overlay"}`)
	f.images.get = func(string) (image.Image, error) { return image.Image{ID: "sha256:1"}, nil }
	f.refused(t, 403, "not manually attachable", "POST", "/containers/create", `{"Image":"bb:1","HostConfig":{"NetworkMode":"closed"}}`)

	// A network in use by a container cannot be removed.
	made = into[dockernet.CreateResponse](t, f.must(t, 201, "POST", "/networks/create", `{"Name":"mine"}`))
	container = executor.Snapshot{ID: "c2", Name: "runner", State: executor.Running, Networks: []network.Attachment{{NetworkID: made.ID}}}
	f.networks.remove = func(string) error { return errdefs.ErrConflict.WithMessage("attached") }
	f.refused(t, 403, "network mine id "+made.ID+" has active endpoints (runner)", "DELETE", "/networks/mine", "")
}

func TestNetworkPrune(t *testing.T) {
	f := newNetworkFixture(t)
	for _, body := range []string{`{"Name":"a","Labels":{"keep":"no"}}`, `{"Name":"b","Driver":"overlay"}`, `{"Name":"c","Labels":{"keep":"yes"}}`} {
		f.must(t, 201, "POST", "/networks/create", body)
	}
	f.create(t, `{"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"bb:1"},"Networks":[{"Target":"b"}]}}`)
	prune := func(filter string) string {
		report := into[dockernet.PruneReport](t, f.must(t, 200, "POST", "/networks/prune?filters="+filter, ""))
		slices.Sort(report.NetworksDeleted)
		return strings.Join(report.NetworksDeleted, " ")
	}
	if got := prune(`{"label!":["keep"]}`); got != "" {
		t.Errorf("pruned %s", got)
	}
	if got := prune(`{"label":["keep=no"]}`); got != "a" {
		t.Errorf("pruned %s", got)
	}
	if got := prune(`{"until":["1h"]}`); got != "" {
		t.Errorf("pruned %s", got)
	}
	if got := prune(""); got != "c" {
		t.Errorf("pruned %s", got)
	}
	f.refused(t, 400, "invalid filter 'x'", "POST", `/networks/prune?filters={"x":["y"]}`, "")
	if svc := into[[]swarm.Service](t, f.must(t, 200, "GET", "/services", "")); len(svc) != 1 {
		t.Error("a service disappeared")
	}
}
