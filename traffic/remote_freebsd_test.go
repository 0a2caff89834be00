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

// A backend on another node whose only way back is the overlay network: all kinds of clients
// get answers. When it is removed, so are its states, and its clients continue with a backend
// here.
func TestHostRemoteBackend(t *testing.T) {
	n := newHost(t)
	here, there := netip.MustParsePrefix("192.168.77.1/24"), netip.MustParsePrefix("192.168.77.2/24")
	over, err := n.net.Ensure(t.Context(), network.Network{ID: "over", Name: "over", Subnet: netip.MustParsePrefix("10.68.1.0/24"), Gateway: netip.MustParseAddr("10.68.1.1"), VNI: 4098})
	must(t, err)
	node := jailtest.RemoteNode{
		VNI: over.VNI, Here: here, There: there, Addr: netip.MustParsePrefix("10.68.1.3/24"), MAC: "02:42:0a:44:01:03",
		Knows: map[netip.Addr]string{over.Gateway: "02:42:0a:44:01:01"},
	}.Start(t, "nthR")
	must(t, n.net.SetPeers(t.Context(), here.Addr(), map[string][]network.Peer{over.ID: {{Addr: netip.MustParseAddr("10.68.1.3"), Host: there.Addr()}}}))
	node.Serve(t, "tcp4", "0.0.0.0:80", "afar")
	node.Serve(t, "udp4", "0.0.0.0:53", "afar")
	n.Nudge()

	own := n.run(t, 2)
	must(t, n.Put(t.Context(), own)) // it does not serve yet
	remote := remoteBackend("b", "10.68.1.3", true)
	remote.ServiceID, remote.ServiceName, remote.Ports = own.ServiceID, own.ServiceName, own.Ports
	n.SetRemote([]Backend{remote})
	n.Settled()
	must(t, n.Flush(t.Context())) // pf gets the pools of TCP and UDP one after the other
	heard := func(want string) {
		t.Helper()
		var got string
		var err error
		for begun := time.Now(); time.Since(begun) < time.Minute; time.Sleep(time.Second) {
			if got, err = n.remote.Ask(t, fmt.Sprintf("%s:%d", hostEnd.Addr(), webPort)); got == want {
				return
			}
		}
		t.Fatalf("%q, %v, want %s", got, err, want)
	}
	heard("afar")
	n.expect(t, "a backend on another node", n.jails[2], "afar")
	web, dns := fmt.Sprintf("%s:%d", hostEnd.Addr(), webPort), fmt.Sprintf("%s:%d", hostEnd.Addr(), dnsPort)
	tcp, err := n.remote.Talk(t, "tcp4", web)
	must(t, err)
	udp, err := n.remote.Talk(t, "udp4", dns)
	must(t, err)
	if got, err := udp.Say("?"); got != "afar" {
		t.Errorf("UDP is answered by %q, %v", got, err)
	}
	if got, err := tcp.Say("still there?"); got != "still there?" {
		t.Errorf("%q, %v", got, err)
	}

	own.Serving = true
	must(t, n.Put(t.Context(), own))
	if jailtest.MayLoadPF() {
		jailtest.BlockByDefault(t, uplink, taskPool, jailtest.PassTasks)
	}
	remote.Serving, remote.Stage, remote.Lost = false, HandedOver, true
	n.SetRemote([]Backend{remote})
	await(t, time.Minute, "a client that only waits learns of the lost machine", func() bool {
		_, err := tcp.Say("")
		return err != nil && strings.Contains(err.Error(), "reset")
	})
	n.SetRemote(nil)
	heard("2")
	var got string
	for begun := time.Now(); got != "2" && time.Since(begun) < time.Minute; {
		if got, err = udp.Say("?"); err != nil {
			time.Sleep(100 * time.Millisecond)
		}
	}
	if got != "2" {
		t.Errorf("UDP is answered by %q, %v", got, err)
	}
	// On a slow machine one call may not kill all of them.
	left := func() (lines []string) {
		states, err := jailtest.Run("pfctl", "-ss")
		must(t, err)
		for line := range strings.Lines(states) {
			// In earlier tests, a client has had that address.
			toBackend := strings.Contains(line, "10.68.1.3:80 ") || strings.Contains(line, "10.68.1.3:53 ")
			if toBackend && strings.Contains(line, "(") {
				lines = append(lines, line)
			}
		}
		return lines
	}
	for begun := time.Now(); len(left()) > 0 && time.Since(begun) < time.Minute; {
		time.Sleep(time.Second)
	}
	if l := left(); len(l) > 0 {
		t.Errorf("left: %s", l)
	}
	if got, err := tcp.Say("still there?"); err == nil {
		t.Errorf("connection to the removed backend: %q", got)
	}
	n.expect(t, "a backend here", n.jails[2], "2")
}
