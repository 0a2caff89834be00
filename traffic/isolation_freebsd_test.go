// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package traffic

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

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

// hostRules loads translation rules that stand for those of the operator. pf evaluates the anchors
// below satl/ by name, so name decides whether they come before or after ours.
func hostRules(t *testing.T, name, rules string) {
	t.Helper()
	for begun := time.Now(); ; {
		load := exec.Command("pfctl", "-a", "satl/"+name, "-N", "-f", "-")
		load.Stdin = strings.NewReader(rules + "\n")
		out, err := load.CombinedOutput()
		if err == nil {
			break
		}
		if !strings.Contains(string(out), "busy") || time.Since(begun) > time.Minute { // busy: the Table is loading its own rules
			t.Fatalf("load %q: %v: %s", rules, err, out)
		}
	}
	t.Cleanup(func() { hostTool(t, "pfctl", "-a", "satl/"+name, "-F", "nat") })
}

// A nat rule of the host wins over ours if it comes first, and on FreeBSD 15 if it comes later.
// It must not open an internal network.
func TestHostNATKeepsIsolation(t *testing.T) {
	n := newHost(t)
	for _, name := range []string{"a_test", "z_test"} {
		hostRules(t, name, fmt.Sprintf("nat on epair950a inet from 10.67.0.0/17 to any -> %s", hostEnd.Addr()))
	}
	outside := netip.AddrPortFrom(remoteEnd.Addr(), 80).String()
	n.remote.Serve(t, "tcp4", outside, "outside")
	for i, internal := range []bool{false, true} {
		id := fmt.Sprint("translated", i)
		other, err := n.net.Ensure(t.Context(), network.Network{ID: id, Name: id, Internal: internal})
		must(t, err)
		j := jailtest.New(t, fmt.Sprint("nthN", i))
		n.jails[byte(3+i)] = j
		_, at, err := n.net.Attach(t.Context(), j.Name, network.Anywhere(id))
		must(t, err)
		own := task(byte(3+i), serving)
		own.ContainerID, own.Endpoints = j.Name, []Endpoint{{NetworkID: id, Addr: at[0].Addr.Addr()}}
		must(t, n.Put(t.Context(), own))
		if internal { // root in a jail can do this
			hostTool(t, "jexec", j.Name, "route", "add", "default", other.Gateway.String())
		}
		if got, err := j.Ask(t, outside); (err != nil) != internal {
			t.Errorf("internal %t: %q, %v", internal, got, err)
		}
	}
}

// On FreeBSD 15 a later rdr rule of the host overrides ours, unless the lines of the sample precede it.
func TestHostSampleProtectsPublishedPorts(t *testing.T) {
	sample, err := os.ReadFile("../packaging/freebsd/pf.conf.sample")
	must(t, err)
	n := newHost(t)
	must(t, n.Put(t.Context(), n.run(t, 2, serving)))
	const otherPort = webPort + 1
	rules := regexp.MustCompile(`(?m)^no .*`).FindAllString(string(sample), -1)
	rules = append(rules, fmt.Sprintf("rdr pass on epair950a inet proto tcp to port %d:%d -> %s port 80", webPort, otherPort, n.run(t, 3).Endpoints[0].Addr))
	hostRules(t, "z_test", strings.Join(rules, "\n"))
	for port, want := range map[int]string{webPort: "2", otherPort: "3"} {
		if got, err := n.remote.Ask(t, fmt.Sprintf("%s:%d", hostEnd.Addr(), port)); got != want {
			t.Errorf("port %d is answered by %q, %v, want %s", port, got, err, want)
		}
	}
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
