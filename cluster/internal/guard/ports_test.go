// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"fmt"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/portaddr"
	"satld/internal/model/route"
)

// publishing returns a spec with port 80 once for each list of addresses. An empty list means all.
func publishing(name string, lists ...string) *api.ServiceSpec {
	spec := using(name, "a")
	spec.Endpoint = &api.EndpointSpec{}
	for _, list := range lists {
		p := &api.PortConfig{PublishedPort: 80, TargetPort: uint32(80 + len(spec.Endpoint.Ports))} //nolint:gosec // a few
		if list != "" {
			p.Name, spec.Annotations.Labels = "@addresses="+list, map[string]string{portaddr.Label: list}
		}
		spec.Endpoint.Ports = append(spec.Endpoint.Ports, p)
	}
	return spec
}

func TestPortsShareANumber(t *testing.T) {
	for _, c := range []struct {
		other   string
		own     []string
		refusal string
	}{
		{other: "192.0.2.1", own: []string{"192.0.2.2"}},
		{other: "192.0.2.1", own: []string{"192.0.2.2", "192.0.2.3,2001:db8::1"}},
		{other: "0.0.0.0", own: []string{"2001:db8::1"}},
		{other: "192.0.2.1,192.0.2.2", own: []string{"192.0.2.2"}, refusal: "service 'other' (other) as an ingress port on 192.0.2.2"},
		{other: "192.0.2.1", own: []string{""}, refusal: "on 192.0.2.1: to share the port, publish it on another address"},
		{other: "", own: []string{"2001:db8::1"}, refusal: "on all addresses, including 2001:db8::1"},
		{other: "0.0.0.0", own: []string{"192.0.2.2"}, refusal: "on all addresses, including 192.0.2.2"},
		{other: "192.0.2.1", own: []string{"192.0.2.2", "192.0.2.2"}, refusal: "duplicate published ports provided: the service already publishes port 80 on 192.0.2.2"},
	} {
		for _, name := range []string{"web", "new"} {
			u := newUpdates(t)
			u.write(func(tx store.Tx) error {
				return store.CreateNetwork(tx, &api.Network{ID: "ingress", Spec: api.NetworkSpec{Annotations: api.Annotations{Name: "ingress"}, Ingress: true}})
			})
			u.write(func(tx store.Tx) error {
				return store.CreateService(tx, &api.Service{ID: "other", Spec: *publishing("other", c.other)})
			})
			spec := publishing(name, c.own...)
			var err error
			if name == "web" {
				err = u.update(spec)
			} else {
				_, err = u.CreateService(t.Context(), &api.CreateServiceRequest{Spec: spec})
			}
			if c.refusal != "" {
				if err == nil || !strings.Contains(err.Error(), c.refusal) {
					t.Errorf("%s on %q beside %q: got %v, want %q", name, c.own, c.other, err, c.refusal)
				}
				continue
			}
			if err != nil {
				t.Fatalf("%s on %q beside %q: %v", name, c.own, c.other, err)
			}
			u.store.View(func(tx store.ReadTx) {
				stored, err := store.FindServices(tx, store.ByName(name))
				if err != nil || len(stored) != 1 || !reflect.DeepEqual(stored[0].Spec.Endpoint, publishing(name, c.own...).Endpoint) {
					t.Errorf("%s on %q is stored as %v (%v)", name, c.own, stored, err)
				}
			})
		}
	}
}

func TestOneServiceGetsARoute(t *testing.T) {
	u := newUpdates(t)
	routed := func(name string) *api.ServiceSpec {
		spec := using(name, "a")
		spec.Annotations.Labels = map[string]string{route.Label: "shop.test"}
		return spec
	}
	var all sync.WaitGroup
	var created atomic.Int32
	for i := range 8 {
		all.Go(func() {
			if _, err := u.CreateService(t.Context(), &api.CreateServiceRequest{Spec: routed(fmt.Sprint("rival", i))}); err == nil {
				created.Add(1)
			}
		})
	}
	all.Wait()
	if err := u.update(routed("web")); created.Load() != 1 || err == nil || !strings.Contains(err.Error(), "belongs to service rival") {
		t.Errorf("%d services have the route, and an update gets %v", created.Load(), err)
	}
}
