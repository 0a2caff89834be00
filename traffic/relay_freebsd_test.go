// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package traffic

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"satld/network"
	"satld/test/jailtest"
)

// A node that keeps sending to a task's hardware address reaches the successor, from the hand-over on.
func TestHostRelay(t *testing.T) {
	n := newHost(t)
	run := func(line string) {
		t.Helper()
		_, err := jailtest.Run(strings.Fields(line)...)
		must(t, err)
	}
	forwarding, err := jailtest.Run("sysctl", "-n", "net.inet6.ip6.forwarding")
	must(t, err)
	over := network.Network{ID: "over", Name: "over", Subnet: netip.MustParsePrefix("10.68.1.0/24"), Gateway: netip.MustParseAddr("10.68.1.1"), VNI: 4098, Isolated: true}
	if strings.TrimSpace(forwarding) == "1" {
		over.Subnet6 = network.LocalSubnet("over")
	}
	t.Log("with IPv6:", over.Subnet6.IsValid())
	over, err = n.net.Ensure(t.Context(), over)
	must(t, err)
	here, there := netip.MustParsePrefix("192.168.77.1/24"), netip.MustParsePrefix("192.168.77.2/24")
	far, addr := netip.MustParseAddr("10.68.1.3"), netip.MustParseAddr("10.68.1.12")
	const mac = "02:42:0a:44:01:0c"
	absent := jailtest.RemoteNode{
		VNI: over.VNI, Here: here, There: there, Addr: netip.PrefixFrom(far, 24), MAC: "02:42:0a:44:01:03",
		Knows: map[netip.Addr]string{over.Gateway: "02:42:0a:44:01:01", addr: mac},
	}.Start(t, "nthR")
	must(t, n.net.SetPeers(t.Context(), here.Addr(), map[string][]network.Peer{over.ID: {{Addr: far, Host: there.Addr()}}}))
	absent.Serve(t, "tcp4", "0.0.0.0:80", "afar")
	addrs := []netip.Addr{addr}
	in6 := func(a netip.Addr) netip.Addr { return network.OverlayAddr6(over.Subnet, over.Subnet6, a) }
	if over.Subnet6.IsValid() {
		addrs = append(addrs, in6(addr))
		run(fmt.Sprintf("jexec nthR ifconfig vxlan77 inet6 %s/%d no_dad -ifdisabled", in6(far), over.Subnet6.Bits()))
		run(fmt.Sprintf("jexec nthR ndp -s %s %s", in6(addr), mac))
		run(fmt.Sprintf("jexec nthR ndp -s %s 02:42:0a:44:01:01", over.Gateway6))
		absent.Serve(t, "tcp6", "[::]:80", "afar")
	}
	start := func(i byte, at netip.Addr) Backend {
		j := jailtest.New(t, fmt.Sprintf("nthY%d", i))
		n.jails[i] = j
		run("jexec " + j.Name + " sysctl -i net.inet.tcp.retries=5")
		_, has, err := n.net.Attach(t.Context(), j.Name, []network.Place{{NetworkID: over.ID, Addr: at, Addr6: in6(at)}})
		must(t, err)
		if j.Serve(t, "tcp4", "0.0.0.0:80", fmt.Sprint(i)); over.Subnet6.IsValid() {
			j.Serve(t, "tcp6", "[::]:80", fmt.Sprint(i))
		}
		b := task(i)
		b.ContainerID, b.Ports, b.Serving = j.Name, nil, true
		b.Endpoints = []Endpoint{{NetworkID: over.ID, Addr: at, Addr6: has[0].Addr6.Addr(), Nameless: true}}
		must(t, n.Put(t.Context(), b))
		return b
	}
	var open []*jailtest.Talk
	expect := func(when, want string) (talks []*jailtest.Talk) {
		t.Helper()
		must(t, n.Flush(t.Context()))
		for _, k := range open {
			if got, err := k.Say(when); got != when {
				t.Fatalf("%s: an open connection: %q, %v", when, got, err)
			}
		}
		for _, a := range addrs {
			k, err := absent.Talk(t, "tcp", netip.AddrPortFrom(a, 80).String())
			if err != nil || k.Hello != want {
				t.Fatalf("%s: %s is answered by %+v, want %s: %v", when, a, k, want, err)
			}
			talks = append(talks, k)
		}
		return talks
	}
	old, next := start(2, addr), start(3, addr.Next())
	relays := []Relay{RelayOf(old, old.Endpoints[0])}
	n.SetRelays(relays)
	open = expect("serving", "2")
	must(t, n.Withdraw(t.Context(), old.ContainerID))
	n.SetStage(old.ContainerID, Draining)
	expect("draining", "2")
	n.SetRelays(nil)
	expect("the node is back", "2")
	n.SetRelays(relays)
	open = expect("it is away again", "2")
	n.SetStage(old.ContainerID, HandedOver)
	open = append(open, expect("handed over", "3")...)
	expect("handed over for a while", "3")

	open = open[len(addrs):]
	must(t, n.Remove(t.Context(), old.ContainerID))
	must(t, n.jails[2].Remove())
	expect("ended", "3")
	_, err = n.net.Repair(t.Context())
	must(t, err)
	expect("repaired", "3")

	open = nil
	remote := remoteBackend("b", far.String(), true)
	remote.ServiceID, remote.Ports, remote.Endpoints[0].Addr6 = old.ServiceID, nil, in6(far)
	n.SetRemote([]Backend{remote})
	must(t, n.Withdraw(t.Context(), next.ContainerID))
	expect("the successor is on another node", "afar")

	n.SetRelays(nil)
	await(t, time.Minute, "the relay's interfaces are gone", func() bool {
		out, err := jailtest.Run("ifconfig")
		return err == nil && !strings.Contains(out, ":r:"+addr.String())
	})
}
