// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package wireguard

import (
	"context"
	"net/netip"
	"strings"
	"testing"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
	"satld/network"
	"satld/test/jailtest"
)

// TestHostRoutes adds, moves and deletes a route with the real route(8), whose messages satld matches.
func TestHostRoutes(t *testing.T) {
	jailtest.Require(t)
	if _, err := jailtest.Run("kldload", "-n", "if_wg"); err != nil {
		t.Skipf("SKIPPED: wg(4) is not available: %v", err)
	}
	ctx := t.Context()
	m, err := network.Open(ctx, network.Config{StateDir: t.TempDir(), Name: "wgt0", Pool: netip.MustParsePrefix("10.67.0.0/16")})
	jailtest.Must(t, err)
	defer func() { jailtest.Must(t, m.Destroy(context.Background())) }()
	host := m.Underlay()
	d := newToolDevices(host, bsdsys.Host.Interface)
	var ports []uint16
	for generation := range int64(2) {
		key, err := wgtypes.GeneratePrivateKey()
		jailtest.Must(t, err)
		port, err := d.create(ctx, generation+1, key, ports)
		jailtest.Must(t, err)
		ports = append(ports, port)
	}
	inner, peer := netip.MustParseAddr("198.18.0.2"), netip.MustParseAddr("198.18.0.1")
	check := func(routes map[netip.Addr]int64, want string) {
		t.Helper()
		jailtest.Must(t, d.route(ctx, inner, routes))
		got, err := host.Run(ctx, command.New("route", "-n", "get", peer.String()))
		if err != nil || !strings.Contains(got, want) {
			t.Errorf("the route lacks %q: %v\n%s", want, err, got)
		}
	}
	check(map[netip.Addr]int64{peer: 1}, "interface: "+d.name(1))
	check(map[netip.Addr]int64{peer: 2}, "interface: "+d.name(2))
	check(nil, "BLACKHOLE")
	d.routes[peer] = 2 // a route that is already gone
	check(nil, "BLACKHOLE")
}
