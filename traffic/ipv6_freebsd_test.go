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
	"satld/traffic/redirect"
)

// run6 is run in a network with an IPv6 subnet. The jail answers over IPv6 only.
func (n *host) run6(t *testing.T, i byte, in string) Backend {
	t.Helper()
	_, err := n.net.Ensure(t.Context(), network.Network{ID: in, Name: in, Subnet6: network.LocalSubnet(in), Internal: in == "internal"})
	must(t, err)
	j := jailtest.New(t, fmt.Sprintf("nthV%d", i))
	n.jails[i] = j
	_, at, err := n.net.Attach(t.Context(), j.Name, network.Anywhere(in))
	must(t, err)
	j.Serve(t, "tcp6", "[::]:80", fmt.Sprint(i))
	j.Serve(t, "udp6", "[::]:53", fmt.Sprint(i))
	b := task(i, serving)
	b.Ports = []redirect.Port{{Proto: "tcp", Published: webPort, Target: 80}, {Proto: "udp", Published: dnsPort, Target: 53}}
	b.Endpoints = []Endpoint{{NetworkID: in, Addr: at[0].Addr.Addr(), Addr6: at[0].Addr6.Addr()}}
	return b
}

// Redirects, NAT, isolation and cut states over IPv6.
func TestHostIPv6(t *testing.T) {
	if out, err := jailtest.Run("sysctl", "-n", "net.inet6.ip6.forwarding"); err != nil || strings.TrimSpace(out) != "1" {
		t.Skipf("SKIPPED: needs net.inet6.ip6.forwarding=1: %s %v", out, err)
	}
	n := newHost(t)
	do := func(line string) {
		t.Helper()
		_, err := jailtest.Run(strings.Fields(line)...)
		must(t, err)
	}
	until := func(what, want string, ask func() (string, error)) {
		t.Helper()
		for begun := time.Now(); ; time.Sleep(100 * time.Millisecond) {
			got, err := ask()
			if got == want || err != nil && strings.HasSuffix(err.Error(), " "+want) {
				return
			}
			if time.Since(begun) > 2*time.Minute {
				t.Fatalf("%s: got %q, %v; want %s", what, got, err, want)
			}
		}
	}
	expect := func(what string, from *jailtest.Jail, to, want string) {
		t.Helper()
		until(what, want, func() (string, error) { return from.Ask(t, to) })
	}
	own := func(b Backend) string { return netip.AddrPortFrom(b.Endpoints[0].Addr6, 80).String() }
	web, outside := fmt.Sprintf("[fd67::1]:%d", webPort), "[fd67::2]:80"
	do("ifconfig epair950a inet6 fd67::1/64 no_dad")
	do("jexec nthRemote ifconfig epair950b inet6 fd67::2/64 no_dad")
	n.remote.Serve(t, "tcp6", outside, "outside")
	a, b, shut := n.run6(t, 2, "left"), n.run6(t, 3, "right"), n.run6(t, 4, "internal")
	n.run6(t, 5, "internal")
	must(t, n.Put(t.Context(), a))

	for name, from := range map[string]*jailtest.Jail{"outside": n.remote, "the host": nil, "the task itself": n.jails[2], "another network": n.jails[3]} {
		expect("the published port from "+name, from, web, "2")
	}
	expect("NAT", n.jails[2], outside, "outside") // which has no route back yet
	for range 3 {
		if got, err := n.jails[2].Ask(t, outside); got != "outside" {
			t.Errorf("NAT does not work each time: %q, %v", got, err)
		}
	}
	expect("within an internal network", n.jails[5], own(shut), "4")
	expect("the host into an internal network", nil, own(shut), "4")
	internal, _ := n.net.Get("internal")
	do("jexec nthV4 route add -inet6 default " + internal.Gateway6.String())
	do("jexec nthRemote route add -inet6 default fd67::1")
	for from, to := range map[*jailtest.Jail]string{n.remote: own(a), n.jails[2]: own(b), n.jails[3]: own(shut), n.jails[4]: outside} {
		if got, err := from.Ask(t, to); err == nil {
			t.Errorf("%s reaches %s: %q", from.Name, to, got)
		}
	}

	udp, err := n.remote.Talk(t, "udp6", fmt.Sprintf("[fd67::1]:%d", dnsPort))
	must(t, err)
	say := func() (string, error) { return udp.Say("?") }
	until("UDP", "2", say)
	must(t, n.Put(t.Context(), b))
	must(t, n.Withdraw(t.Context(), a.ContainerID))
	until("UDP after a withdrawal", "3", say)
	must(t, n.Withdraw(t.Context(), b.ContainerID))
	expect("an empty pool", n.remote, web, "refused")
	if same, err := n.filter.Audit(t.Context()); !same || err != nil {
		t.Errorf("audit: %t, %v", same, err)
	}
	// This loads the anchor, which must empty the closed tables.
	must(t, n.Put(t.Context(), n.run(t, 6, serving)))
	expect("a task without an IPv6 address", n.remote, web, "6")
}
