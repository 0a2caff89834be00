// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package network

import (
	"net/netip"
	"strings"
	"testing"

	"satld/internal/model/datapath"
	"satld/test/jailtest"
)

// The other node is a jail with the other end of the tunnel, and no daemon.
func TestHostProbes(t *testing.T) {
	const afar = "10.67.1.3"
	here, there := netip.MustParsePrefix("192.168.77.1/24"), netip.MustParsePrefix("192.168.77.2/24")
	m := freebsd(t, t.TempDir())
	defer destroy(t, m)
	n, err := m.Ensure(t.Context(), Network{ID: "across", Name: "across", Subnet: netip.MustParsePrefix("10.67.1.0/24"), Gateway: netip.MustParseAddr("10.67.1.1"), VNI: 4097})
	jailtest.Must(t, err)
	jailtest.RemoteNode{
		VNI: n.VNI, Here: here, There: there, Addr: netip.MustParsePrefix(afar + "/24"), MAC: macOf(netip.MustParseAddr(afar)),
		Knows: map[netip.Addr]string{n.Gateway: macOf(n.Gateway)},
	}.Start(t, "nthP")
	do := func(line string) {
		t.Helper()
		_, err := jailtest.Run(strings.Fields(line)...)
		jailtest.Must(t, err)
	}
	jailtest.Must(t, m.SetPeers(t.Context(), here.Addr(), map[string][]Peer{n.ID: {{netip.MustParseAddr(afar), there.Addr()}}}))
	all := []datapath.Form{datapath.LargeEcho, datapath.SmallEcho, datapath.SYN}

	awaitAnswers(t, m, n.ID, afar, "at first", all...)
	do("ifconfig tap77 mtu 1499")
	do("jexec nthP sysctl net.inet.ip.maxfragsperpacket=0")
	awaitAnswers(t, m, n.ID, afar, "the largest packets are fragmented, and lost", datapath.SmallEcho, datapath.SYN)
	do("ifconfig tap77 mtu 1500")

	jailtest.BlockByDefault(t, "tap77", n.Subnet.String(), "pass in on tap77 proto udp to port 4789\n")
	awaitAnswers(t, m, n.ID, afar, "pf blocks all input from the network", all...)
	jailtest.BlockByDefault(t, "tap77", n.Subnet.String(), "block quick proto udp to port 4789\n")
	do("pfctl -k " + here.Addr().String())
	do("pfctl -k " + there.Addr().String())
	awaitAnswers(t, m, n.ID, afar, "pf blocks the tunnel")
}
