// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package network

import (
	"errors"
	"net/netip"
	"strings"
	"sync"
	"testing"

	"satld/test/jailtest"
)

// TestHostTunnel checks an overlay network with another node. That node is a
// jail with the other end of the tunnel, set up by hand, and with an address in
// the network. Tasks and the host reach it, and it reaches them. Addresses
// without an entry must cause no traffic to the other node.
func TestHostTunnel(t *testing.T) {
	const afar = "10.67.1.3"
	here, there := netip.MustParsePrefix("192.168.77.1/24"), netip.MustParsePrefix("192.168.77.2/24")
	m := freebsd(t, t.TempDir())
	defer destroy(t, m)
	n, err := m.Ensure(t.Context(), Network{ID: "across", Name: "across", Subnet: netip.MustParsePrefix("10.67.1.0/24"), Gateway: netip.MustParseAddr("10.67.1.1"), VNI: 4097, Isolated: true})
	jailtest.Must(t, err)
	knows := make(map[netip.Addr]string)
	for _, a := range []string{"10.67.1.1", "10.67.1.2"} {
		knows[netip.MustParseAddr(a)] = macOf(netip.MustParseAddr(a))
	}
	var heard sync.Map
	node := jailtest.RemoteNode{VNI: 4097, Here: here, There: there, Addr: netip.MustParsePrefix(afar + "/24"), MAC: macOf(netip.MustParseAddr(afar)), Knows: knows, Heard: func(mac string) { heard.Store(mac, true) }}.Start(t, "nthR")
	do := func(line string) string {
		t.Helper()
		out, err := jailtest.Run(strings.Fields(line)...)
		jailtest.Must(t, err)
		return out
	}
	local, host := here.Addr(), there.Addr()
	task := jailtest.New(t, "nthA")
	_, _, err = m.Attach(t.Context(), task.Name, []Place{{NetworkID: n.ID, Addr: netip.MustParseAddr("10.67.1.2")}})
	jailtest.Must(t, err)
	peers := map[string][]Peer{n.ID: {{netip.MustParseAddr(afar), host}, {netip.MustParseAddr("10.67.1.9"), netip.MustParseAddr("192.168.77.9")}}}
	jailtest.Must(t, m.SetPeers(t.Context(), local, peers))

	task.Serve(t, "tcp4", "0.0.0.0:80", "here")
	node.Serve(t, "tcp4", "0.0.0.0:80", "afar")
	for _, c := range []struct {
		from     *jailtest.Jail
		to, want string
	}{{task, afar, "afar"}, {nil, afar, "afar"}, {node, "10.67.1.2", "here"}} {
		if got, err := c.from.Ask(t, c.to+":80"); got != c.want {
			t.Errorf("%v to %s: got %q, %v", c.from, c.to, got, err)
		}
	}
	if mtu := do("jexec nthA ifconfig " + m.mark.inner("nthA", "eth0")); !strings.Contains(mtu, "mtu 1450") {
		t.Errorf("the MTU in the task is not 1450: %s", mtu)
	}
	if got, err := task.Ask(t, "10.67.1.77:80"); err == nil {
		t.Errorf("an unused address answered %q", got)
	}
	// Setting the same peers again changes nothing; fewer peers leave fewer entries.
	link, _ := m.links.(*ifconfigLinks)
	info, ok, err := link.look(t.Context(), m.mark.tunnel(n.ID))
	if err != nil || !ok || !info.Running {
		t.Fatalf("the tunnel is not running: %+v, %v", info, err)
	}
	for _, want := range []int{2, 2, 1, 0} {
		peers[n.ID] = peers[n.ID][:want]
		jailtest.Must(t, m.SetPeers(t.Context(), local, peers))
		has, known, err := link.tables.frames(t.Context(), info)
		arp, arpErr := jailtest.Run("arp", "-an", "-i", n.Bridge)
		addrs, addrErr := jailtest.Run("ifconfig", n.Bridge, "addr")
		if len(has) != want || !known || strings.Count(arp, "published") != want || strings.Count(addrs, "STATIC") != want || errors.Join(err, arpErr, addrErr) != nil {
			t.Errorf("want %d peers, got %v, %v\n%s\n%s", want, has, errors.Join(err, arpErr, addrErr), arp, addrs)
		}
	}
	if got, err := task.Ask(t, afar+":80"); err == nil {
		t.Errorf("a removed peer answered %q", got)
	}

	heard.Range(func(mac, _ any) bool {
		if mac != macOf(netip.MustParseAddr(afar)) {
			t.Errorf("the other node got a frame for %s", mac)
		}
		return true
	})

	// The cluster may assign another address in the network to this node.
	n.Gateway = netip.MustParseAddr("10.67.1.7")
	n, err = m.Ensure(t.Context(), n)
	jailtest.Must(t, err)
	peers[n.ID] = []Peer{{netip.MustParseAddr(afar), host}}
	jailtest.Must(t, m.SetPeers(t.Context(), local, peers))
	bridge, _, err := link.look(t.Context(), n.Bridge)
	if want := netip.MustParsePrefix("10.67.1.7/24"); err != nil || len(bridge.Inet) != 1 || bridge.Inet[0] != want || bridge.Ether != macOf(want.Addr()) {
		t.Errorf("the bridge does not have the new address: %+v, %v", bridge, err)
	}
	if flags := bridge.Ports[m.mark.veth("nthA", "eth0")]; !flags.Private {
		t.Errorf("the task's port is not private: %v", flags)
	}
	if got, err := task.Ask(t, afar+":80"); got != "afar" {
		t.Errorf("after the change of address: got %q, %v", got, err)
	}

	// More entries than the kernel can print. The real peer stays, or an unanswered FIN could keep the jail dying for minutes.
	for i := range 149 {
		peers[n.ID] = append(peers[n.ID], Peer{netip.AddrFrom4([4]byte{10, 67, 1, byte(i + 50)}), host})
	}
	jailtest.Must(t, m.SetPeers(t.Context(), local, peers))
	if has, known, err := link.tables.frames(t.Context(), info); len(has) != 150 || !known || err != nil {
		t.Errorf("got %d entries, known %t, %v; want 150", len(has), known, err)
	}
	clear(link.tables.last) // as after a restart of the daemon
	jailtest.Must(t, m.SetPeers(t.Context(), local, peers))
	if has, known, err := link.tables.frames(t.Context(), info); len(has) != 150 || !known || err != nil {
		t.Errorf("after a restart: got %d entries, known %t, %v; want 150", len(has), known, err)
	}
	jailtest.Must(t, task.Remove())
	untilDetached(t, m, task)
	jailtest.Must(t, m.Remove(t.Context(), n.ID))
}
