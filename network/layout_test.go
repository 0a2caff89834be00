// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
)

// uses returns a host with on-link networks and, after "via", routes to a gateway.
func uses(list string) *fakeLinks {
	f := newFakeLinks()
	onLink, routed, _ := strings.Cut(list, "via")
	for _, p := range prefixes(onLink) {
		f.hostUses = append(f.hostUses, usedPrefix{p, "interface other0", false})
	}
	for _, p := range prefixes(routed) {
		f.hostUses = append(f.hostUses, usedPrefix{p, "a route", true})
	}
	return f
}

func overlayPool(p string) func(*Config) {
	return func(c *Config) { c.OverlayPool = netip.MustParsePrefix(p) }
}

func TestNewNodePicksPools(t *testing.T) {
	for _, c := range []struct {
		host             string
		config           []func(*Config)
		network, overlay string
	}{
		{"10.0.0.0/24 172.17.0.0/16", nil, "10.88.0.0/16", "10.0.0.0/8"},
		{"via 10.0.0.0/8", nil, "172.30.0.0/16", "172.27.0.0/16"},
		{"192.168.1.0/24 via 10.0.0.0/8 172.16.0.0/12", nil, "192.168.192.0/18", "192.168.128.0/18"},
		{"via 10.0.0.0/8 172.16.0.0/12 192.168.0.0/16", nil, "10.88.0.0/16", "10.0.0.0/8"},
		{"via 10.8.0.0/24 172.16.0.0/12", nil, "10.88.0.0/16", "10.0.0.0/8"},
		{"via 10.88.7.0/24 10.89.0.0/16", nil, "10.87.0.0/16", "10.90.0.0/16"},
		{"10.88.0.0/16 10.89.0.0/24", nil, "10.87.0.0/16", "10.90.0.0/16"},
		{"10.0.0.0/8", nil, "172.30.0.0/16", "172.27.0.0/16"},
		{"10.0.0.0/8 172.16.0.0/12 192.168.1.0/24", nil, "192.168.192.0/18", "192.168.128.0/18"},
		{"", []func(*Config){overlayPool("10.88.16.0/20")}, "10.87.0.0/16", "10.88.16.0/20"},
		{"", []func(*Config){pool("10.0.0.0/8")}, "10.0.0.0/8", "172.27.0.0/16"},
		{"via 10.88.0.0/16", []func(*Config){pool("10.88.0.0/16")}, "10.88.0.0/16", "10.0.0.0/8"},
	} {
		m := open(t, t.TempDir(), uses(c.host), c.config...)
		own, _ := m.Get(DefaultID)
		if got := m.Pools(); got.Network.String() != c.network || got.Overlay.String() != c.overlay || !contains(got.Network, own.Subnet) {
			t.Errorf("host with %q: pools %v and subnet %s, want %s and %s", c.host, got, own.Subnet, c.network, c.overlay)
		}
	}
	_, err := tryOpen(t, t.TempDir(), uses("10.0.0.0/8 172.16.0.0/12 192.168.0.0/16"))
	if !errdefs.IsConflict(err) || !strings.Contains(err.Error(), "10.0.0.0/8 (interface other0): choose another with --network-pool or network_pool:") {
		t.Errorf("Open without a free pool: unexpected error %v", err)
	}
}

func TestNodeKeepsItsPool(t *testing.T) {
	dir := t.TempDir()
	record := Config{StateDir: dir}.path(poolFile)
	check := func(when, want string, change ...func(*Config)) *Manager {
		t.Helper()
		m := open(t, dir, newFakeLinks(), change...)
		if got := m.Pools().Network; got.String() != want {
			t.Errorf("%s: pool %s, want %s", when, got, want)
		}
		return m
	}
	open(t, dir, uses("10.88.0.0/16"))
	if err := check("the other network is gone", "10.87.0.0/16").Destroy(t.Context()); err != nil {
		t.Fatal(err)
	}
	check("after a cleanup", "10.87.0.0/16")
	check("configured", "10.20.0.0/17", pool("10.20.0.0/17"))
	check("no longer configured", "10.20.0.0/17")
	if _, err := tryOpen(t, dir, newFakeLinks(), overlayPool("10.20.16.0/20")); !errdefs.IsInvalidArgument(err) {
		t.Errorf("overlay pool inside the kept one: unexpected error %v", err)
	}
	if err := os.WriteFile(record, []byte("10.20."), 0o600); err != nil {
		t.Fatal(err)
	}
	check("damaged record", "10.20.0.0/17")
	if got := readPool(record); got.String() != "10.20.0.0/17" {
		t.Errorf("the damaged record was replaced by %s", got)
	}
	if err := os.Remove(record); err != nil {
		t.Fatal(err)
	}
	check("as an earlier release leaves it", "10.20.0.0/17")
}

// A network that appears later keeps the daemon from starting only if the default bridge would be
// created over it.
func TestLaterConflict(t *testing.T) {
	for _, c := range []struct {
		host     string
		rebooted bool
		want     string
		fatal    bool
	}{
		{"10.88.0.0/16 10.88.0.1/32", false, "network pool 10.88.0.0/16 overlaps 10.88.0.0/16 (interface other0)", false},
		{"10.88.0.0/16", true, "network pool 10.88.0.0/16 overlaps 10.88.0.0/16 (interface other0)", true},
		{"10.88.200.0/24", true, "network pool 10.88.0.0/16 overlaps 10.88.200.0/24 (interface other0)", false},
		{"via 10.0.0.0/8 10.88.1.0/24", true, "network pool 10.88.0.0/16 overlaps 10.88.1.0/24 (a route)", false},
		{"172.18.0.0/16", true, "network web 172.18.3.0/24 overlaps 172.18.0.0/16 (interface other0)", false},
		{"10.0.0.0/24 10.89.0.0/24", true, "overlay pool 10.0.0.0/8 overlaps 10.89.0.0/24 (interface other0)", false},
	} {
		dir, before, f := t.TempDir(), newFakeLinks(), uses(c.host)
		if _, err := open(t, dir, before).Ensure(t.Context(), Network{ID: "n", Name: "web", Subnet: netip.MustParsePrefix("172.18.3.0/24")}); err != nil {
			t.Fatal(err)
		}
		if !c.rebooted {
			f.bridges = before.bridges
		}
		got, err := Conflicts(t.Context(), Config{StateDir: dir, OverlayPool: DefaultOverlayPool, links: f})
		if err != nil || len(got) != 1 || got[0].String() != c.want || got[0].Fatal != c.fatal {
			t.Errorf("host with %s: Conflicts = %#v, %v; want %s, fatal %t", c.host, got, err, c.want, c.fatal)
		}
		if _, err = tryOpen(t, dir, f); (err != nil) != c.fatal || c.fatal && !strings.Contains(err.Error(), c.want+": choose another with --network-pool or network_pool, such as 10.87.0.0/16") {
			t.Errorf("host with %s: Open: unexpected error %v", c.host, err)
		}
		if err := open(t, dir, f, func(c *Config) { c.Teardown = true }).Destroy(t.Context()); err != nil || len(f.bridges) > 0 {
			t.Errorf("host with %s: Destroy: %v, left %v", c.host, err, f.bridges)
		}
	}
}

func TestConflictsCreatesNothing(t *testing.T) {
	dir, f := filepath.Join(t.TempDir(), "state"), uses("10.88.0.0/16")
	if got, err := Conflicts(t.Context(), Config{StateDir: dir, links: f}); err != nil || len(got) > 0 {
		t.Errorf("Conflicts of a node that can pick a pool = %v, %v", got, err)
	}
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || len(f.bridges) > 0 {
		t.Errorf("state directory: %v; bridges: %v", err, f.bridges)
	}
}
