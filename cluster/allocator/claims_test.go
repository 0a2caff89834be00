// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/network"
	"satld/swarmspec"
)

// A service in a small network keeps its virtual IP and the address that a client still uses, through
// many more tasks than the network has addresses.
func TestClaimsOfAService(t *testing.T) {
	s := store.NewMemoryStore(nil)
	defer s.Close()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	web := &api.Service{ID: "web", Spec: api.ServiceSpec{
		Annotations: api.Annotations{Name: "web"}, Task: api.TaskSpec{Networks: []*api.NetworkAttachmentConfig{{Target: "small"}}},
	}}
	must(s.Update(func(tx store.Tx) error { return store.CreateNetwork(tx, overlay("small", "10.1.1.0/28")) }))
	must(s.Update(func(tx store.Tx) error { return store.CreateService(tx, web) }))
	a, now := New(s, defaultPool, slog.Default()), time.Unix(1e9, 0)
	pass := func() (claims network.Claims) {
		t.Helper()
		now = now.Add(10 * time.Second)
		must(errors.Join(a.pass(scope{full: true}, now)))
		var view allocView
		var err error
		s.View(func(tx store.ReadTx) { view, err = wholeView(tx) })
		must(err)
		if again := planReadOnly(view, now).claims; len(again.put)+len(again.deleted) > 0 {
			t.Fatalf("a second pass changes %+v", again)
		}
		s.View(func(tx store.ReadTx) { claims = ReadClusterClaims(tx, view.nodes, view.tasks, view.services).Overlays })
		return claims
	}
	start := func(i int) (addr netip.Addr) {
		t.Helper()
		task := &api.Task{ID: fmt.Sprint(i), ServiceID: "web", Slot: 7, Spec: web.Spec.Task, Status: api.TaskStatus{State: api.TaskStateNew}}
		must(s.Update(func(tx store.Tx) error { return store.CreateTask(tx, task) }))
		claims := pass()
		s.View(func(tx store.ReadTx) { task = store.GetTask(tx, task.ID) })
		p, _ := swarmspec.AttachmentAddr(task.Networks[0])
		if c := claims[p.Addr()]; c.ServiceID != "web" || c.Ended || c.VIP {
			t.Fatalf("task %d has %s with the claim %+v", i, p, c)
		}
		return p.Addr()
	}
	vip := netip.MustParseAddr("10.1.1.14")
	if claims := pass(); len(claims) != 1 || !claims[vip].VIP {
		t.Fatalf("without tasks: %v", claims)
	}
	learned := start(0)
	for i := 1; i < 40; i++ {
		if start(i) == learned {
			t.Fatalf("task %d has the address that is in use", i)
		}
		must(s.Update(func(tx store.Tx) error { return store.DeleteTask(tx, fmt.Sprint(i-1)) }))
		must(MarkUsed(s, UsedAddresses{"small": {learned, netip.MustParseAddr("192.0.2.1")}}, now))
	}
	if claims := pass(); len(claims) != 13 || !claims[learned].Ended || claims[learned].Slot != "7" || !claims[vip].VIP {
		t.Errorf("after the updates: %v", claims)
	}
	must(s.Update(func(tx store.Tx) error { return store.DeleteService(tx, "web") }))
	if claims := pass(); len(claims) != 13 || !claims[vip].Ended || claims[vip].VIP {
		t.Errorf("while the last task of the removed service stops: %v", claims)
	}
	web.ID, web.Meta = "next", api.Meta{}
	must(s.Update(func(tx store.Tx) error { return store.CreateService(tx, web) }))
	if claims := pass(); claims[learned].ServiceID != "next" || claims[vip].ServiceID != "next" || !claims[vip].VIP {
		t.Errorf("for the next service with that name: %v", claims)
	}
}

// In a full subnet, a task waits for the address of its service's stopping task, unless that may never end.
func TestOwnAddressIsAwaited(t *testing.T) {
	n, now := overlay("small", "10.1.1.0/29"), time.Unix(1e9, 0)
	theirs := netip.MustParseAddr("10.1.1.2")
	for name, c := range map[string]struct {
		desired api.TaskState
		node    api.NodeStatus_State
		ended   time.Duration // ago
		waits   bool
	}{
		"stopping":            {api.TaskStateShutdown, api.NodeStatus_READY, time.Second, true},
		"running":             {api.TaskStateRunning, api.NodeStatus_READY, time.Second, false},
		"on a lost node":      {api.TaskStateShutdown, api.NodeStatus_DOWN, time.Second, false},
		"no client uses that": {api.TaskStateShutdown, api.NodeStatus_READY, time.Hour, false},
	} {
		old := &api.Task{
			ServiceID: "web", NodeID: "n1", DesiredState: c.desired, Status: api.TaskStatus{State: api.TaskStateRunning},
			Networks: []*api.NetworkAttachment{{Network: n, Addresses: []string{"10.1.1.3/29"}}},
		}
		pool := newAddressPool(n, netip.MustParsePrefix("10.1.1.0/29"), []*api.Node{{ID: "n1", Status: api.NodeStatus{State: c.node}}}, []*api.Task{old})
		claims := network.Claims{theirs: {NetworkID: n.ID, Owner: network.Owner{ServiceID: "db"}, Ended: true, Since: now.Add(-c.ended)}}
		for _, a := range []string{"10.1.1.4", "10.1.1.5", "10.1.1.6"} {
			claims[netip.MustParseAddr(a)] = network.Claim{NetworkID: n.ID, VIP: true}
		}
		pool.respect(claims, now)
		if got, ok := pool.allocate("web"); ok == c.waits || ok && got.Addr() != theirs {
			t.Errorf("%s: got %s, %t", name, got, ok)
		}
	}
}

func TestClaimServices(t *testing.T) {
	labelled := func(key, value string) api.ServiceSpec {
		return api.ServiceSpec{Annotations: api.Annotations{Labels: map[string]string{key: value}}}
	}
	mounting := func(source string) api.ServiceSpec {
		return api.ServiceSpec{Task: api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{Mounts: []api.Mount{{Source: source}}}}}}
	}
	for _, c := range []struct {
		spec                 api.ServiceSpec
		cluster              string
		vip, named, distinct bool
	}{
		{vip: true},
		{cluster: "true", vip: true, named: true},
		{spec: labelled(swarmspec.LabelNameVIP, "true"), vip: true, named: true},
		{spec: labelled(swarmspec.LabelNameVIP, "false"), cluster: "true", vip: true},
		{spec: api.ServiceSpec{Endpoint: &api.EndpointSpec{Mode: api.ResolutionModeDNSRoundRobin}}, cluster: "true", distinct: true},
		{spec: labelled("satl.dns.not-ready", "true"), vip: true, distinct: true},
		{spec: mounting("data-{{.Task.Slot}}"), vip: true, distinct: true},
		{spec: mounting("{{.Service.Name}}-data"), vip: true},
	} {
		cluster := &api.Cluster{Spec: api.ClusterSpec{Annotations: labelled(swarmspec.LabelNameVIP, c.cluster).Annotations}}
		got := claimServices([]*api.Service{{ID: "s", Spec: c.spec}}, nil, cluster)["s"]
		if got.VIP != c.vip || got.Named != c.named || got.Distinct != c.distinct {
			t.Errorf("%v with the default %q: %+v", &c.spec, c.cluster, got)
		}
	}
}

// A client has learned an address of web, and is quiet. Another service with 8 replicas is updated 40 times.
func TestBusyServiceReusesItsOwnAddresses(t *testing.T) {
	n, subnet := overlay("back", "10.1.1.0/24"), netip.MustParsePrefix("10.1.1.0/24")
	for pause, most := range map[time.Duration]int{time.Second: 256, time.Hour: 48} {
		now, learned := time.Unix(1e9, 0), netip.MustParseAddr("10.1.1.2")
		claims := network.Claims{learned: {NetworkID: n.ID, Owner: network.Owner{ServiceID: "web"}, Ended: true, Since: now.Add(-time.Hour)}}
		var old []netip.Addr
		for range 40 {
			now = now.Add(pause)
			pool := newAddressPool(n, subnet, nil, nil)
			pool.respect(claims, now)
			for range 8 {
				got, ok := pool.allocate("busy")
				if !ok || got.Addr() == learned || slices.Contains(old, got.Addr()) {
					t.Fatalf("updates every %v: got %s, %t", pause, got, ok)
				}
				old = append(old, got.Addr())
			}
			for i, a := range old {
				claims[a] = network.Claim{NetworkID: n.ID, Owner: network.Owner{ServiceID: "busy"}, Ended: i < len(old)-8, Since: now}
			}
			old = old[len(old)-8:]
		}
		if len(claims) > most {
			t.Errorf("updates every %v: %d addresses are claimed", pause, len(claims))
		}
	}
}
