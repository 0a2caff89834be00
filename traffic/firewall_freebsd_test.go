// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package traffic

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"satld/internal/host/command"
	"satld/network"
	"satld/pf"
	"satld/test/jailtest"
)

const uplink, taskPool = "epair950a", "10.67.0.0/17"

// Probes pass a firewall that has no rule for tasks. Whether clients do is the operator's choice.
func TestHostBehindFirewall(t *testing.T) {
	n := newHost(t)
	a := n.run(t, 2, serving)
	must(t, n.Put(t.Context(), a))
	jailtest.BlockByDefault(t, uplink, taskPool, "")
	if got, err := (*jailtest.Jail)(nil).Ask(t, a.Endpoints[0].Addr.String()+":80"); got != "2" {
		t.Errorf("a probe: %q, %v", got, err)
	}
	if got, err := n.remote.Ask(t, fmt.Sprintf("%s:%d", hostEnd.Addr(), webPort)); err == nil {
		t.Errorf("a client has passed the operator's block: %q", got)
	}
	jailtest.BlockByDefault(t, uplink, taskPool, jailtest.PassTasks)
	n.expect(t, "with the manual's rules", n.jails[2], "2")
}

// A load of pf.conf changes the host ID, which is part of the identity of each state.
func TestHostCutsAfterReload(t *testing.T) {
	n := newHost(t)
	a, b := n.run(t, 2, serving), n.run(t, 3, serving)
	must(t, n.Put(t.Context(), a))
	udp, err := n.remote.Talk(t, "udp4", fmt.Sprintf("%s:%d", hostEnd.Addr(), dnsPort))
	must(t, err)
	hears := func(want string) {
		t.Helper()
		await(t, 30*time.Second, "UDP is answered by "+want, func() bool { got, _ := udp.Say("?"); return got == want })
	}
	hears("2")
	jailtest.BlockByDefault(t, uplink, taskPool, jailtest.PassTasks)
	must(t, n.Put(t.Context(), b))
	must(t, n.Withdraw(t.Context(), a.ContainerID))
	hears("3")
}

// More connections to one virtual IP are translated than pf's default range has ports.
func TestHostTranslatesManyConnections(t *testing.T) {
	n := newHost(t)
	const in = "front"
	_, err := n.net.Ensure(t.Context(), network.Network{ID: in, Name: in})
	must(t, err)
	server := n.runIn(t, network.Place{NetworkID: in, Owner: network.Owner{ServiceID: task(2).ServiceID}}, 2, serving)
	_, err = n.net.SetClaims(network.ClusterClaims{Services: map[string]network.Service{server.ServiceID: {Networks: []string{in}, VIP: true}}})
	must(t, err)
	must(t, n.Put(t.Context(), server))
	n.runIn(t, network.Place{NetworkID: in}, 3)
	// No state may expire, however slow the host is.
	jailtest.BlockByDefault(t, uplink, taskPool, "pass out tagged satl keep state (tcp.finwait 3600, tcp.closed 3600)\n")
	t.Cleanup(func() {
		_, err := jailtest.Run("pfctl", "-k", taskPool)
		must(t, err)
	})
	n.jails[3].Flood(t, n.net.VIP(server.ServiceID, in).String()+":80", 20_000)
}

// The checks try packets, so they understand every kind of rule.
func TestHostChecksTryPackets(t *testing.T) {
	n := newHost(t)
	must(t, n.Put(t.Context(), n.run(t, 2, serving)))
	own, _ := n.net.Get(network.DefaultID)
	check := func(want string) {
		t.Helper()
		if got := pf.Check(t.Context(), pf.Config{Group: n.net.Group()}, []netip.Prefix{own.Subnet}); len(got) != 1 || !strings.Contains(got[0].Text, want) {
			t.Errorf("got %v, want %q", got, want)
		}
	}
	for entry, want := range map[string]string{"192.0.2.0/24": "tasks cannot reach", taskPool: "enabled"} {
		jailtest.BlockByDefault(t, uplink, taskPool, "table <some> { "+entry+" }\npass in from <some>\n")
		check(want)
	}
	jailtest.BlockByDefault(t, uplink, taskPool, "pass in proto udp from $tasks\n") // looks sufficient
	check("tasks cannot reach")
	for to, want := range map[string]string{"198.51.100.0/24": "enabled", taskPool: "blocks satld's probes"} {
		_, err := command.Run(t.Context(), command.Command{Argv: []string{"pfctl", "-f", "-"},
			Stdin: "nat-anchor \"satl/*\"\nrdr-anchor \"satl/*\"\nblock out quick to " + to + "\nanchor \"satl/*\"\n"})
		must(t, err)
		check(want)
	}
}

// An alias of the uplink may belong to a classic jail, or move to another host.
func TestHostTranslatesToPrimaryAddress(t *testing.T) {
	n := newHost(t, func(c *pf.Config) {
		c.Uplinks = func(context.Context) ([]string, error) { return []string{uplink}, nil }
	})
	_, err := jailtest.Run("ifconfig", uplink, "inet", "10.67.250.9/32", "alias")
	must(t, err)
	must(t, n.Put(t.Context(), n.run(t, 2, serving)))
	server := remoteEnd.Addr().String() + ":7007"
	n.remote.Serve(t, "tcp4", server, "remote")
	const connections = 4
	for range connections {
		_, err := n.jails[2].Talk(t, "tcp4", server)
		must(t, err)
	}
	sockets, err := jailtest.Run("jexec", n.remote.Name, "netstat", "-n", "-p", "tcp")
	must(t, err)
	if strings.Count(sockets, hostEnd.Addr().String()+".") != connections {
		t.Errorf("want %d connections from %s:\n%s", connections, hostEnd.Addr(), sockets)
	}
}
