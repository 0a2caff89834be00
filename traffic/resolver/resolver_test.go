// SPDX-License-Identifier: BSD-2-Clause

package resolver

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/network"
	"satld/traffic"
)

// fakeNetworks has the networks 10.0.N.0/24. A container is named after its one network.
type fakeNetworks []network.Network

func (f fakeNetworks) List() []network.Network { return f }

func (f fakeNetworks) Get(id string) (network.Network, bool) {
	if i := slices.IndexFunc(f, func(n network.Network) bool { return n.ID == id }); i >= 0 {
		return f[i], true
	}
	return network.Network{}, false
}

func (f fakeNetworks) Attachments(id string) []network.Attachment {
	n, ok := f.Get(id)
	if !ok {
		return nil
	}
	return []network.Attachment{{NetworkID: id, Gateway: n.Gateway, Addr: netip.PrefixFrom(n.Gateway.Next(), 24)}}
}

// A container's own resolvers lead it nowhere that its packets could not go.
func TestUpstreams(t *testing.T) {
	var networks fakeNetworks
	for i, id := range []string{"open", "sealed"} {
		gateway := netip.AddrFrom4([4]byte{10, 0, byte(i), 1})
		networks = append(networks, network.Network{ID: id, Gateway: gateway, Subnet: netip.PrefixFrom(gateway, 24).Masked(), Internal: id == "sealed"})
	}
	ifInside := func(addr string) string { return map[bool]string{true: addr}[dialsInside] }
	for _, c := range []struct{ network, dns, want string }{
		{"open", "", "host"},
		{"open", "10.0.0.1 192.0.2.1", "host"},
		{"open", "192.0.2.1 127.0.0.11 10.0.0.9", "192.0.2.1 10.0.0.9"},
		{"open", "127.0.0.1", ifInside("127.0.0.1")},
		{"open", "10.0.1.9", ifInside("10.0.1.9")}, // there the packet filter decides
		{"sealed", "", ""},
		{"sealed", "10.0.1.1", ""},
		{"sealed", "192.0.2.1 10.0.0.9 10.0.1.9", "10.0.1.9"},
		{"none", "192.0.2.1", ""},
	} {
		container := Container{ID: c.network}
		for s := range strings.FieldsSeq(c.dns) {
			container.Upstreams = append(container.Upstreams, netip.MustParseAddr(s))
		}
		client := clientOf(container, networks)
		var got []string
		for _, a := range client.Upstreams {
			got = append(got, a.Addr().String())
		}
		if !client.Internal && !client.Detached {
			got = append(got, "host")
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%+v: asks %q", c, got)
		}
	}
}

// A new daemon answers with its own containers as they are now, and with those of other nodes as the
// last daemon knew them, until these have reported.
func TestInheritedNames(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	web := func(n byte) traffic.Backend {
		return traffic.Backend{
			ContainerID: fmt.Sprint(n), Name: fmt.Sprint("web.", n), ServiceName: "web", Process: true, Serving: true,
			Endpoints: []traffic.Endpoint{{NetworkID: "net", Addr: netip.AddrFrom4([4]byte{10, 0, 0, n})}},
		}
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cfg := traffic.Config{Network: func(id string) traffic.Network { return traffic.Network{ID: id, Name: "front"} }, SettleRemote: time.Hour}
	last := traffic.New(cfg)
	must(last.Put(ctx, web(2)))
	last.SetRemote([]traffic.Backend{web(3)})
	body, err := encode(state{Names: last.Snapshot()})
	must(err)
	saved, err := decode[state](body)
	must(err)

	n := &names{Table: traffic.New(cfg), services: new(Services)}
	n.inherit(saved.Names)
	expect := func(want string) {
		t.Helper()
		if got, _ := n.Lookup(netip.Addr{}, "web.front"); fmt.Sprint(got) != want {
			t.Errorf("web is %v, want %s", got, want)
		}
	}
	must(n.Put(ctx, web(2)))
	expect("[10.0.0.2 10.0.0.3]")
	must(n.Withdraw(ctx, "2"))
	expect("[10.0.0.3]")

	done := make(chan error)
	go func() { done <- n.Run(ctx) }()
	n.Settled()
	n.SetRemote([]traffic.Backend{web(4)})
	n.Await(ctx, netip.Addr{}, "web")
	expect("[10.0.0.4]")
	cancel()
	<-done
}
