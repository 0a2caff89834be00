// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
)

func (*fakeLinks) checkParent(context.Context, Network) error { return nil }

func (f *fakeLinks) whoHas(_ context.Context, _ string, addr netip.Addr) (string, error) {
	if slices.Contains(f.machines, addr) {
		return "the printer", nil
	}
	return "", nil
}

func (f *fakeLinks) announceOnLAN(w wire) error {
	f.announced = append(f.announced, w.Addr.Addr())
	return nil
}

func lanNetwork() Network {
	return Network{ID: "lan", Name: "lan", Parent: "bridge0", Subnet: netip.MustParsePrefix("192.0.2.0/24")}
}

func openWithLAN(t *testing.T) (*Manager, *fakeLinks) {
	t.Helper()
	f := newFakeLinks()
	f.hostUses = []usedPrefix{{netip.MustParsePrefix("192.0.2.0/24"), "interface bridge0", false}}
	m := open(t, t.TempDir(), f)
	if _, err := m.Ensure(t.Context(), lanNetwork()); err != nil {
		t.Fatal(err)
	}
	return m, f
}

func onLAN(addr, mac string) Place {
	return Place{NetworkID: "lan", Addr: netip.MustParseAddr(addr), MAC: mac}
}

func TestLANHasTheDefaultRoute(t *testing.T) {
	m, f := openWithLAN(t)
	_, at, err := m.Attach(t.Context(), "web", []Place{{NetworkID: DefaultID}, onLAN("192.0.2.50", "")})
	if err != nil {
		t.Fatal(err)
	}
	w := f.wired["web"][0]
	if !w.Default || w.Bridge != "bridge0" || w.Gateway.String() != "192.0.2.1" || w.MAC != "02:42:c0:00:02:32" {
		t.Errorf("the first wire is %+v", w)
	}
	if got := NodeAddr(at).String(); got != "10.88.0.1" {
		t.Errorf("the node is at %s", got)
	}
	if !slices.Equal(f.announced, []netip.Addr{w.Addr.Addr()}) {
		t.Errorf("announced %v", f.announced)
	}
	f.onDelete = func(link string) error {
		t.Errorf("%s is deleted with the network", link)
		return nil
	}
	detach(t, m, "web")
	if err := m.Remove(t.Context(), "lan"); err != nil {
		t.Fatal(err)
	}
}

func TestAddressesOnTheLANAreNotUsedTwice(t *testing.T) {
	const mac = "02:00:00:00:00:50"
	m, f := openWithLAN(t)
	f.machines = []netip.Addr{netip.MustParseAddr("192.0.2.9")}
	attach := func(id string, p Place) error {
		_, _, err := m.Attach(t.Context(), id, []Place{p})
		return err
	}
	if err := attach("first", onLAN("192.0.2.50", mac)); err != nil {
		t.Fatal(err)
	}
	for want, p := range map[string]Place{
		"192.0.2.9: Address already in use, by the printer": onLAN("192.0.2.9", ""),
		"192.0.2.50: Address already in use, by container":  onLAN("192.0.2.50", ""),
		mac + ": Address already in use, by container":      onLAN("192.0.2.51", mac),
	} {
		if err := attach("second", p); !errdefs.IsConflict(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	f.dying = map[string]bool{"first": true}
	if err := attach("second", onLAN("192.0.2.51", mac)); err != nil {
		t.Errorf("the MAC address of a dying jail: %v", err)
	}
}

func TestIPv6AddressOnTheLAN(t *testing.T) {
	for _, c := range []struct{ ipRange, want string }{
		{"2001:db8::/64", "2001:db8::c000:232"},
		{"2001:db8::1:0/112", "2001:db8::1:232"},
	} {
		n := Network{Subnet6: netip.MustParsePrefix("2001:db8::/64"), Range6: netip.MustParsePrefix(c.ipRange)}
		if got := n.lanAddr6(netip.MustParseAddr("192.0.2.50")); got.String() != c.want {
			t.Errorf("range %s: %s, want %s", c.ipRange, got, c.want)
		}
	}
}

func TestUnfitParentOnFreeBSD(t *testing.T) {
	const lines = "sysrc cloned_interfaces+=bridge1 create_args_bridge1='ether 58:9c:fc:00:00:01' " +
		"ifconfig_vtnet0='" + portSettings + "' ifconfig_bridge1='inet 192.0.2.5/24 addm vtnet0 up'"
	for parent, want := range map[string]string{
		"vtnet0":    lines,
		"bridge7":   lines,
		"vtnet0.20": "sysrc vlans_vtnet0+=20 ifconfig_vtnet0_20=up cloned_interfaces+=bridge20 ifconfig_bridge20='addm vtnet0.20 up'",
		"epair0a":   "use parent=bridge0",
		"satl0":     "is satld's own",
	} {
		b := newBSD()
		b.link("", "vtnet0").ether = "58:9c:fc:00:00:01"
		m, n := mustBSD(t, b, t.TempDir()), lanNetwork()
		n.Parent = parent
		before := len(b.calls)
		if _, err := m.Ensure(t.Context(), n); !errdefs.IsInvalidArgument(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("parent %s: %v, want %q", parent, err, want)
		}
		if _, known := m.Get(n.ID); known || len(b.calls) > before {
			t.Errorf("parent %s: the network is recorded, or the host was changed: %q", parent, b.calls[before:])
		}
	}
}
