// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"net/netip"
	"slices"
	"testing"

	"satld/internal/model/route"
	"satld/traffic/redirect"
)

func TestRoutePool(t *testing.T) {
	routed := func(b *Backend) { b.RoutePort = 3000 }
	failsOpen := func(b *Backend) { b.FailOpen = true }
	lost := func(b *Backend) { b.Lost, b.Stage = true, HandedOver }
	at := func(n byte, state route.State) route.Endpoint {
		return route.Endpoint{ContainerID: task(n).ContainerID, Addr: netip.AddrPortFrom(addr(n), 3000), State: state}
	}
	good := task(3, routed, serving)
	for _, c := range []struct {
		name  string
		tasks []Backend
		want  []route.Endpoint
		down  bool
	}{
		{"no task", nil, nil, false},
		{"no port", []Backend{task(2, serving)}, nil, false},
		{"the port of the others", []Backend{task(2, serving), good}, []route.Endpoint{at(2, route.Serving), at(3, route.Serving)}, false},
		{"starting", []Backend{task(2, routed)}, []route.Endpoint{at(2, route.Draining)}, false},
		{"stopping", []Backend{task(2, routed, leaving)}, []route.Endpoint{at(2, route.Draining)}, false},
		{"ejected", []Backend{task(2, routed, failing), good}, []route.Endpoint{at(2, route.Failing), at(3, route.Serving)}, false},
		{"lost", []Backend{task(2, routed, lost), good}, []route.Endpoint{at(2, route.Lost), at(3, route.Serving)}, false},
		{"unhealthy", []Backend{task(2, routed, unhealthy)}, []route.Endpoint{at(2, route.Failing)}, true},
		{"failing open", []Backend{task(2, routed, unhealthy, failsOpen)}, []route.Endpoint{at(2, route.Serving)}, false},
	} {
		table := New(Config{})
		table.SetRemote(c.tasks)
		if got := table.RoutePool("s-web"); !slices.Equal(got.Endpoints, c.want) || got.Down != c.down {
			t.Errorf("%s: got %+v, want %v, and down: %t", c.name, got, c.want, c.down)
		}
	}
}

func TestPublisher(t *testing.T) {
	table := New(Config{})
	single := func(b *Backend) {
		b.Ports = []redirect.Port{{Proto: "tcp", HostIP: netip.MustParseAddr("192.0.2.1"), Published: 80, Target: 80}}
	}
	for _, b := range []Backend{task(2, serving), task(3, service("admin"), single)} {
		if err := table.Put(t.Context(), b); err != nil {
			t.Fatal(err)
		}
	}
	for text, want := range map[string]string{
		"0.0.0.0:8080": "web", "192.0.2.1:8080": "web", "0.0.0.0:53": "", "192.0.2.1:80": "admin", "192.0.2.2:80": "", "0.0.0.0:80": "",
	} {
		if got, stopping := table.Publisher(netip.MustParseAddrPort(text)); got != want || stopping {
			t.Errorf("%s is published by %q, want %q", text, got, want)
		}
	}
}
