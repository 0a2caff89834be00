// SPDX-License-Identifier: BSD-2-Clause

package freebsd

import (
	"errors"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"

	"satld/internal/host/platform"
	"satld/test/nettest"
)

// connect joins the networks of two hosts.
func connect(t *testing.T, a, b *testHost) {
	t.Helper()
	var there *os.File
	nettest.Must(t, b.ns.Do(func() (err error) { there, err = os.Open("/proc/thread-self/ns/net"); return err }))
	defer there.Close()
	nettest.Must(t, a.ns.Do(func() error {
		cable, err := netlink.LinkByName("cable")
		if err != nil {
			return err
		}
		return errors.Join(netlink.LinkSetDown(cable), netlink.LinkSetName(cable, "cable2"), netlink.LinkSetNsFd(cable, int(there.Fd())))
	}))
	nettest.Must(t, b.ns.Do(func() error {
		attrs := netlink.NewLinkAttrs()
		attrs.Name = "cables"
		joint := &netlink.Bridge{LinkAttrs: attrs}
		err := errors.Join(netlink.LinkAdd(joint), netlink.LinkSetUp(joint))
		for _, name := range []string{"cable", "cable2"} {
			end, findErr := netlink.LinkByName(name)
			if findErr != nil {
				return findErr
			}
			err = errors.Join(err, netlink.LinkSetMaster(end, joint), netlink.LinkSetUp(end))
		}
		return err
	}))
}

// addrIn returns a container's address in a network.
func (r *testHost) addrIn(container, network string) string {
	r.t.Helper()
	return r.docker("inspect", "-f", `{{(index .NetworkSettings.Networks "`+network+`").IPAddress}}`, container)
}

// On both hosts of a cluster the pool of a published port has the tasks of
// both. The hosts and the tasks reach all tasks through the tunnel. An
// unhealthy task also leaves the other host's pool, and half-open connections
// to it are cut there.
func TestTwoNodes(t *testing.T) {
	t.Parallel()
	const thereAddr = "192.0.2.11"
	listen := []string{"--listen-addr", "0.0.0.0:2377"}
	a, b := newHostAt(t, hostAddr, listen...), newHostAt(t, thereAddr, listen...)
	connect(t, a, b)
	a.startWithImages()
	b.startWithImages()
	b.docker("swarm", "join", "--token", a.docker("swarm", "join-token", "-q", "worker"), hostAddr+":2377")
	a.docker("network", "create", "-d", "overlay", "--ipv6="+strconv.FormatBool(platform.IPv6()), "back")
	a.createWeb("--mode", "global", "--network", "back")
	a.awaitRunning("web", 2)
	one := func(r *testHost) string { return r.docker("ps", "-q", "--no-trunc", "--filter", "name=web") }
	here, there := one(a), one(b)
	remoteAddr := b.addrIn(there, "ingress")
	backAddrs := []string{a.addrIn(here, "back"), b.addrIn(there, "back")}
	if platform.IPv6() {
		const addr6 = "[{{.NetworkSettings.Networks.back.GlobalIPv6Address}}]"
		backAddrs = append(backAddrs, a.docker("inspect", "-f", addr6, here), b.docker("inspect", "-f", addr6, there))
		a.awaitPool("satl_pv6_8080_tcp_80", []string{strings.Trim(backAddrs[2], "[]"), strings.Trim(backAddrs[3], "[]")})
	}
	for r, endpoints := range map[*testHost][]string{a: {backAddrs[0], remoteAddr}, b: {a.addrIn(here, "ingress"), backAddrs[1]}} {
		r.awaitPool(webTable, endpoints)
		for _, m := range endpoints {
			r.eventually(r.addr+" to "+m, func() bool { body, err := r.get("http://" + m + "/"); return err == nil && body != "" })
		}
		for _, m := range backAddrs {
			r.docker("exec", one(r), "/app", "-probe", "http://"+m+"/")
		}
		if nat, _ := r.Anchor(r.anchor("nat")); strings.Count(nat, "inet from any to ") != 1 { // ingress
			t.Errorf("want one nat rule for redirects to other hosts:\n%s", nat)
		}
	}
	seen := make(map[string]bool)
	for port := range uint16(4) {
		seen[a.Packet("tcp", netip.AddrPortFrom(netip.MustParseAddr(clientAddr), 4000+port).String(), hostAddr+":8080").Backend.Addr().String()] = true
	}
	if len(seen) != 2 || !seen[remoteAddr] || len(a.States(remoteAddr)) == 0 {
		t.Errorf("packets went to %v, want both tasks and a state for the remote one", seen)
	}

	if _, err := b.get("http://" + remoteAddr + "/bad"); err != nil {
		t.Fatal(err)
	}
	a.eventually("the unhealthy task is out of the other host's pool", func() bool { return !slices.Contains(a.pool(webTable), remoteAddr) })
	a.eventually("its half-open connections are cut", func() bool { return len(a.States(remoteAddr)) == 0 })

	a.docker("service", "rm", "web")
	for _, r := range []*testHost{a, b} {
		r.eventually("all jails are gone", func() bool { live, dying := r.Jails(); return len(live)+len(dying) == 0 })
	}
}
