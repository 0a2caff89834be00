// SPDX-License-Identifier: BSD-2-Clause

package hostaddr

import (
	"context"
	"net/netip"
	"strings"
	"testing"
)

// fakeRoutes lists a machine's addresses, each in a /24, as ADDRESS or ADDRESS@INTERFACE. A peer is named after
// the address that reaches it.
type fakeRoutes string

func (r fakeRoutes) Addrs() (addrs []netip.Prefix, _ error) {
	for entry := range strings.FieldsSeq(string(r)) {
		addr, _, _ := strings.Cut(entry, "@")
		addrs = append(addrs, netip.MustParsePrefix(addr+"/24"))
	}
	return addrs, nil
}

func (r fakeRoutes) Interface(addr netip.Prefix) (string, error) {
	for entry := range strings.FieldsSeq(string(r)) {
		if name, found := strings.CutPrefix(entry, addr.Addr().String()+"@"); found {
			return name, nil
		}
	}
	return "", nil
}

func (r fakeRoutes) Source(_ context.Context, host string) netip.Addr {
	if !strings.Contains(string(r), host) {
		return netip.Addr{}
	}
	source, _ := netip.ParseAddr(host)
	return source
}

func TestChoose(t *testing.T) {
	const bridge, a, b, v6 = "10.88.0.1", "192.0.2.1", "198.51.100.1", "2001:db8::1"
	const both = a + " " + b
	for name, c := range map[string]struct{ has, last, peers, want string }{
		"alone":                        {has: v6 + " " + both, want: a},
		"before DHCP":                  {has: "169.254.1.1", want: "127.0.0.1"},
		"before DHCP, with a history":  {last: a, want: a},
		"only another network is up":   {has: b, last: a, peers: "unrouted", want: a},
		"the second reaches the peers": {has: both, last: a, peers: "unrouted " + b, want: b},
		"both reach a peer":            {has: both, last: b, peers: both, want: b},
		"a peer advertises a bridge":   {has: a, last: bridge, peers: bridge, want: a},
		"a peer on this machine":       {has: b, last: a, peers: "127.0.0.1", want: b},
		"only IPv6":                    {has: v6, peers: v6, want: v6},
		"both families":                {has: v6 + " " + a, peers: v6, want: a},
	} {
		m := Machine{Routes: fakeRoutes("127.0.0.1 " + bridge + " " + c.has), Own: netip.MustParsePrefix("10.88.0.0/16").Contains}
		last, _ := netip.ParseAddr(c.last)
		if got, err := m.Choose(t.Context(), last, strings.Fields(c.peers)); err != nil || got.String() != c.want {
			t.Errorf("%s: %v, %v, want %s", name, got, err, c.want)
		}
	}
}

// withDefault is a machine whose default route has a source, which may be one without a subnet.
type withDefault struct {
	fakeRoutes
	source netip.Prefix
}

func (r withDefault) Addrs() ([]netip.Prefix, error) {
	addrs, err := r.fakeRoutes.Addrs()
	return append(addrs, r.source), err
}

func (r withDefault) Source(context.Context, string) netip.Addr { return r.source.Addr() }

func TestChooseWithoutPeers(t *testing.T) {
	const card, moved = "198.51.100.1", "192.0.2.1"
	for name, c := range map[string]struct {
		routes     Routes
		last, want string
	}{
		"the address has moved to a bridge": {withDefault{card, netip.MustParsePrefix(moved + "/24")}, moved, moved},
		"it was gone meanwhile":             {withDefault{card, netip.MustParsePrefix(moved + "/24")}, card, moved},
		"it was there before satld":         {withDefault{card, netip.MustParsePrefix(moved + "/24")}, "", moved},
		"there is no default route":         {fakeRoutes(card + " " + moved), moved, moved},
		"a VPN has the default route":       {withDefault{card, netip.MustParsePrefix("10.64.0.2/32")}, "", card},
	} {
		last, _ := netip.ParseAddr(c.last)
		if got, err := (Machine{Routes: c.routes}).Choose(t.Context(), last, nil); err != nil || got.String() != c.want {
			t.Errorf("%s: %v, %v, want %s", name, got, err, c.want)
		}
	}
}
