// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package traffic

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"satld/network"
	"satld/test/jailtest"
	"satld/traffic/redirect"
)

// hostTool runs a command that must succeed, and returns its output.
func hostTool(t *testing.T, argv ...string) string {
	t.Helper()
	out, err := jailtest.Run(argv...)
	jailtest.Must(t, err)
	return out
}

// A task gets no further if it sends its frames to the host's end of its epair instead of the
// bridge. From an internal network, only published ports of that network can be reached.
func TestHostIsolation(t *testing.T) {
	n := newHost(t)
	target := n.run(t, 2, serving)
	must(t, n.Put(t.Context(), target))
	for i, internal := range []bool{false, true} {
		id := fmt.Sprint("isolated", i)
		other, err := n.net.Ensure(t.Context(), network.Network{ID: id, Name: id, Internal: internal})
		must(t, err)
		j := jailtest.New(t, fmt.Sprint("nthI", i))
		n.jails[byte(3+i)] = j
		_, at, err := n.net.Attach(t.Context(), j.Name, network.Anywhere(id))
		must(t, err)
		j.Serve(t, "tcp4", "0.0.0.0:80", "own")
		own, ownPort := task(byte(3+i), serving), uint16(webPort+1+i)
		own.ContainerID, own.Endpoints = j.Name, []Endpoint{{NetworkID: id, Addr: at[0].Addr.Addr()}}
		own.Ports = []redirect.Port{{Proto: "tcp", Published: ownPort, Target: 80}}
		must(t, n.Put(t.Context(), own))
		if internal { // root in a jail can do this
			hostTool(t, "jexec", j.Name, "route", "add", "default", other.Gateway.String())
		}
		_, members, _ := strings.Cut(hostTool(t, "ifconfig", other.Bridge), "member: ")
		for _, name := range []string{other.Bridge, strings.Fields(members)[0]} {
			via, err := net.InterfaceByName(name)
			must(t, err)
			hostTool(t, "jexec", j.Name, "arp", "-S", other.Gateway.String(), via.HardwareAddr.String())
			for to, want := range map[netip.AddrPort]bool{
				netip.AddrPortFrom(target.Endpoints[0].Addr, 80): false,
				netip.AddrPortFrom(other.Gateway, webPort):       !internal,
				netip.AddrPortFrom(hostEnd.Addr(), webPort):      !internal,
				netip.AddrPortFrom(other.Gateway, ownPort):       true,
			} {
				if got, err := j.Ask(t, to.String()); (err == nil) != want {
					t.Errorf("internal %t, via %s to %s: %q, %v; want an answer: %t", internal, name, to, got, err, want)
				}
			}
		}
	}
}
