// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"fmt"
	"net/netip"
	"os/exec"
	"strings"
	"testing"

	"satld/internal/model/datapath"
	"satld/test/nettest"
)

// The other node is a namespace with the other end of the tunnel, and no daemon.
func TestProbes(t *testing.T) {
	const afar = "10.89.1.8"
	m, _ := host(t, "nt0", "10.88.0.0/16")
	n, err := m.Ensure(t.Context(), overlayNetwork())
	nettest.Must(t, err)
	node, here, there := nettest.New(t), netip.MustParsePrefix("192.168.77.1/24"), netip.MustParsePrefix("192.168.77.2/24")
	node.Join(t, "up0", "", here, there, here.Addr())
	sh := func(script string) error {
		if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", script, err, out)
		}
		return nil
	}
	onNode := func(script string) { t.Helper(); nettest.Must(t, node.Do(func() error { return sh(script) })) }
	onNode(fmt.Sprintf("ip link add vx address %s mtu 1450 up type vxlan id %d remote %s dstport 4789; ip addr add %s/24 dev vx; ip neigh add %s lladdr %s dev vx",
		macOf(netip.MustParseAddr(afar)), n.VNI, here.Addr(), afar, n.Gateway, macOf(n.Gateway)))
	nettest.Must(t, m.SetPeers(t.Context(), here.Addr(), map[string][]Peer{n.ID: {{netip.MustParseAddr(afar), there.Addr()}}}))
	dropping := func(rule string) string {
		return "nft 'add table inet faults; delete table inet faults; add table inet faults { chain in { type filter hook prerouting priority -300; " + rule + " drop; }; }'"
	}
	t.Cleanup(func() { output(t, strings.Fields("nft delete table inet faults")...) })

	nettest.Must(t, sh(dropping("ip saddr "+afar)))
	awaitAnswers(t, m, n.ID, afar, "this host drops all input from the network", datapath.LargeEcho, datapath.SmallEcho, datapath.SYN)
	onNode(dropping("ip protocol icmp"))
	awaitAnswers(t, m, n.ID, afar, "the node drops ICMP", datapath.SYN)
	onNode(dropping("udp dport 4789 meta length 1500"))
	awaitAnswers(t, m, n.ID, afar, "the largest packets are lost", datapath.SmallEcho, datapath.SYN)
	nettest.Must(t, sh(dropping("udp dport 4789")))
	awaitAnswers(t, m, n.ID, afar, "the way back is blocked")
	output(t, "ip", "link", "set", m.mark.tunnel(n.ID), "down")
	awaitAnswers(t, m, n.ID, afar, "the tunnel is down")
}
