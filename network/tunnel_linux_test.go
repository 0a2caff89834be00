// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"net/netip"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"satld/test/nettest"
)

func output(t *testing.T, argv ...string) string {
	t.Helper()
	out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v: %s", argv, err, out)
	}
	return string(out)
}

// TestTunnel checks that the tunnel to other nodes exists as soon as there is a
// peer, and has exactly the entries of the current peers.
func TestTunnel(t *testing.T) {
	nettest.Require(t)
	m, err := Open(t.Context(), Config{StateDir: t.TempDir(), Name: "stun0", Pool: netip.MustParsePrefix("10.201.0.0/16"), netnsDir: t.TempDir()})
	nettest.Must(t, err)
	defer func() {
		nettest.Must(t, m.Destroy(t.Context()))
		nettest.Must(t, m.Close())
	}()
	n, err := m.Ensure(t.Context(), overlayNetwork())
	nettest.Must(t, err)
	name, self := m.mark.tunnel("over"), netip.MustParseAddr("127.0.0.1")
	set := func(peers ...Peer) {
		t.Helper()
		nettest.Must(t, m.SetPeers(t.Context(), self, map[string][]Peer{"over": peers}))
	}
	set()
	if _, err := m.links.(*netlinkLinks).host.LinkByName(name); !notFound(err) {
		t.Fatalf("there is a tunnel without peers: %v", err)
	}
	peer := func(addr, host string) Peer { return Peer{netip.MustParseAddr(addr), netip.MustParseAddr(host)} }
	set(peer("10.89.1.8", "192.0.2.2"), peer("10.89.1.9", "192.0.2.3"))
	for range 2 { // the second time changes nothing
		link := output(t, "ip", "-d", "link", "show", name)
		for _, want := range []string{"vxlan id 4097", "local 127.0.0.1", "nolearning", "proxy", "mtu 1450", "master " + n.Bridge, "dstport 4789"} {
			if !strings.Contains(link, want) {
				t.Errorf("no %q in %s", want, link)
			}
		}
		fdb, neigh := output(t, "bridge", "fdb", "show", "dev", name), output(t, "ip", "neigh", "show", "dev", name)
		for _, want := range []string{macOf(netip.MustParseAddr("10.89.1.8")) + " dst 192.0.2.2", macOf(netip.MustParseAddr("10.89.1.9")) + " dst 192.0.2.3"} {
			if !strings.Contains(fdb, want) {
				t.Errorf("no %q in:\n%s", want, fdb)
			}
		}
		if strings.Count(fdb, "master "+n.Bridge+" static") != 2 || strings.Count(neigh, "PERMANENT") != 2 {
			t.Errorf("fdb:\n%s\nneighbours:\n%s", fdb, neigh)
		}
		set(peer("10.89.1.8", "192.0.2.2"), peer("10.89.1.9", "192.0.2.3"))
	}
	// One peer moves, one leaves, one joins. Entries made by hand are removed.
	output(t, "bridge", "fdb", "add", "02:00:00:00:00:01", "dev", name, "dst", "192.0.2.9", "self", "permanent")
	set(peer("10.89.1.8", "192.0.2.4"), peer("10.89.1.10", "192.0.2.3"))
	fdb, neigh := output(t, "bridge", "fdb", "show", "dev", name), output(t, "ip", "neigh", "show", "dev", name)
	if strings.Contains(fdb, "192.0.2.2") || strings.Contains(fdb, "192.0.2.9") || !strings.Contains(fdb, "192.0.2.4") || strings.Contains(fdb, macOf(netip.MustParseAddr("10.89.1.9"))) {
		t.Errorf("fdb:\n%s", fdb)
	}
	if strings.Contains(neigh, "10.89.1.9 ") || !strings.Contains(neigh, "10.89.1.10 ") {
		t.Errorf("neighbours:\n%s", neigh)
	}
	for _, c := range []struct {
		freeBSD  string
		offloads uint32
	}{{"192.0.2.9", 1}, {"192.0.2.4", 0}} {
		m.SetFreeBSDHosts([]netip.Addr{netip.MustParseAddr(c.freeBSD)})
		set(peer("10.89.1.8", "192.0.2.4"))
		got := ethtoolValue{cmd: unix.ETHTOOL_GTXCSUM}
		if err := ethtool(name, &got); err != nil || got.data != c.offloads {
			t.Errorf("with FreeBSD at %s, checksum offload is %d (%v)", c.freeBSD, got.data, err)
		}
	}
	// If the tunnel is deleted, the next call creates it again.
	output(t, "ip", "link", "del", name)
	set(peer("10.89.1.8", "192.0.2.4"))
	if !strings.Contains(output(t, "bridge", "fdb", "show", "dev", name), "192.0.2.4") {
		t.Error("the deleted tunnel was not created again")
	}
	nettest.Must(t, m.Remove(t.Context(), "over"))
	if _, err := m.links.(*netlinkLinks).host.LinkByName(name); !notFound(err) {
		t.Errorf("the tunnel still exists after its network was removed: %v", err)
	}
}
