// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"errors"
	"net/netip"
	"testing"

	"satld/test/fakefreebsd/toolkernel"
)

// TestMTUFollowsItsCarrier checks that overlay networks and their containers
// use the MTU that the underlying interface allows: at the start, after it
// changes, after a failure and after a restart. Networks local to the node are
// not affected.
func TestMTUFollowsItsCarrier(t *testing.T) {
	f := newFakeLinks()
	dir := t.TempDir()
	m := open(t, dir, f)
	self := netip.MustParseAddr("192.0.2.1")
	follow := func() error { return m.SetPeers(t.Context(), self, nil) }
	check := func(when string, want int) {
		t.Helper()
		n, _ := m.Get("over")
		if got := f.wired["c1"][1].MTU; n.MTU != want || f.bridges[n.Bridge].MTU != want || got != want || f.wired["c1"][0].MTU != 0 {
			t.Errorf("%s: MTU of network %d, bridge %d, container %d, want %d; in the default network %d", when, n.MTU, f.bridges[n.Bridge].MTU, got, want, f.wired["c1"][0].MTU)
		}
	}
	f.carrier = 1400
	if err := follow(); err != nil { // before there is an overlay network
		t.Fatal(err)
	}
	if _, err := m.Ensure(t.Context(), overlayNetwork()); err != nil {
		t.Fatal(err)
	}
	if _, _, err := m.Attach(t.Context(), "c1", append(Anywhere(DefaultID), Place{NetworkID: "over", Addr: netip.MustParseAddr("10.89.1.7")})); err != nil {
		t.Fatal(err)
	}
	check("at the start", 1350)

	f.carrier, f.resizeErr = 9000, errors.New("busy")
	if err := follow(); !errors.Is(err, f.resizeErr) {
		t.Errorf("SetPeers with a failing resize: unexpected error %v", err)
	}
	f.resizeErr = nil
	if err := follow(); err != nil {
		t.Error(err)
	}
	check("grown", 8950)
	for carrier, want := range map[int]int{0: 8950, 600: 576, 65535: 65485} {
		f.carrier = carrier
		if err := follow(); err != nil {
			t.Error(err)
		}
		check("in bounds", want)
		f.carrier = 9000
		if err := follow(); err != nil {
			t.Error(err)
		}
	}
	// Ensure is called again with the network as it is in the store.
	if n, err := m.Ensure(t.Context(), overlayNetwork()); err != nil || n.MTU != 8950 {
		t.Errorf("second Ensure = %+v, %v", n, err)
	}

	// The last daemon ended before it could adjust the container.
	m = open(t, dir, f)
	f.wired["c1"][1].MTU = 1450
	if err := follow(); err != nil {
		t.Error(err)
	}
	check("after a restart", 8950)
}

func TestMTUFollowsTheUplink(t *testing.T) {
	f, dir := newFakeLinks(), t.TempDir()
	f.uplink = 1400
	m := open(t, dir, f)
	for _, n := range []Network{{ID: "plain"}, {ID: "fixed", MTU: 1450}, {ID: "six", Subnet6: LocalSubnet("six")}} {
		if _, err := m.Ensure(t.Context(), n); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, err := m.Attach(t.Context(), "c1", Anywhere(DefaultID, "plain", "fixed", "six")); err != nil {
		t.Fatal(err)
	}
	check := func(when string, want ...int) {
		t.Helper()
		for i, w := range f.wired["c1"] {
			if bridge := f.bridges[w.Bridge].mtu(); w.MTU != want[i] || bridge != want[i] {
				t.Errorf("%s: network %s has MTU %d, its container %d, want %d", when, w.NetworkID, bridge, w.MTU, want[i])
			}
		}
	}
	follow := func(uplink int) {
		t.Helper()
		f.uplink = uplink
		if _, err := m.Repair(t.Context()); !errors.Is(err, f.resizeErr) {
			t.Errorf("Repair: unexpected error %v", err)
		}
	}
	check("at the start", 1400, 1400, 1450, 1400)
	follow(1000)
	check("below the least of IPv6", 1000, 1000, 1450, 1280)
	f.uplink = 0
	m = open(t, dir, f)
	check("without a default route", 1000, 1000, 1450, 1280)
	f.resizeErr = errors.New("busy")
	follow(9000)
	f.resizeErr = nil
	follow(9000)
	check("with jumbo frames", 1500, 1500, 1450, 1500)
	m = open(t, dir, f, func(c *Config) { c.MTU = 9000 })
	check("configured", 9000, 1500, 1450, 1500)
	follow(1400)
	check("configured, with a small uplink", 9000, 1400, 1450, 1400)
	m = open(t, dir, f)
	check("no longer configured", 1400, 1400, 1450, 1400)
}

// The chosen MTU replaces that of the carrier, also in a network that an earlier release joined without it.
func TestChosenMTUOfOverlay(t *testing.T) {
	f := newFakeLinks()
	f.carrier = 9000
	m, n := open(t, t.TempDir(), f), overlayNetwork()
	for _, c := range []struct {
		chosen int
		local  string
		want   int
	}{{0, "192.0.2.1", 8950}, {1400, "192.0.2.1", 1350}, {1400, "2001:db8::1", 1330}} {
		n.CarrierMTU = c.chosen
		_, err := m.Ensure(t.Context(), n)
		err = errors.Join(err, m.SetPeers(t.Context(), netip.MustParseAddr(c.local), nil))
		if got, _ := m.Get(n.ID); err != nil || got.MTU != c.want {
			t.Errorf("chosen %d at %s: MTU %d, %v; want %d", c.chosen, c.local, got.MTU, err, c.want)
		}
	}
}

func TestBSDFollowsTheUplink(t *testing.T) {
	b := newBSD()
	b.links[0].mtu = 1400
	m, err := Open(t.Context(), Config{StateDir: t.TempDir(), tools: b.run, kernel: toolkernel.New(b.run)})
	if err != nil {
		t.Fatal(err)
	}
	b.links[0].up = false
	if _, err := m.Repair(t.Context()); err != nil {
		t.Errorf("Repair without a default route: %v", err)
	}
	if got := b.link("", DefaultName).mtu; got != 1400 {
		t.Errorf("MTU of the bridge is %d, want 1400", got)
	}
}
