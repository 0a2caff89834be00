// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"context"
	"errors"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
	"satld/internal/model/portclaims"
	"satld/traffic/redirect"
)

const (
	ourRedirects = "nat-anchor \"satl/*\" all\nrdr-anchor \"satl/*\" all\n"
	guarded      = ourRedirects + "no rdr all tagged satl\n"
)

// sharedHost has 192.0.2.1 and the alias 192.0.2.20 on vtnet0, and 172.16.0.1 on vtnet1.
type sharedHost struct {
	*memory
	*Redirector
	t         *testing.T
	jails     []bsdsys.Jail
	listeners []bsdsys.JailListener
	broken    error
}

func newSharedHost(t *testing.T) *sharedHost {
	h := &sharedHost{memory: newMemory(), t: t}
	prefix := netip.MustParsePrefix
	interfaces := []bsdsys.Interface{
		{Name: "vtnet0", Groups: []string{"egress"}, Inet: []netip.Prefix{prefix("192.0.2.1/24"), prefix("192.0.2.20/32")}},
		{Name: "vtnet1", Inet: []netip.Prefix{prefix("172.16.0.1/24")}},
	}
	h.Redirector = open(t, h.memory, func(c *Config) {
		c.StateDir = "/var/db/satl"
		c.Addrs = func() ([]netip.Addr, error) {
			return []netip.Addr{interfaces[0].Inet[0].Addr(), interfaces[0].Inet[1].Addr(), interfaces[1].Inet[0].Addr()}, nil
		}
	})
	h.neighbours.interfaces = func(context.Context) ([]bsdsys.Interface, error) { return interfaces, nil }
	h.neighbours.jails = func(context.Context) ([]bsdsys.Jail, error) { return h.jails, nil }
	h.neighbours.listeners = func(_ context.Context, selected func(bsdsys.Jail) bool) ([]bsdsys.JailListener, error) {
		return slices.DeleteFunc(slices.Clone(h.listeners), func(l bsdsys.JailListener) bool { return !selected(l.Jail) }), h.broken
	}
	return h
}

// takes returns the destinations of all rules for a pool on port 8080, after an audit.
func (h *sharedHost) takes(p redirect.Pool) string {
	h.t.Helper()
	h.neighbours.restUntil = time.Time{}
	problemWith(h.t, h.Redirector, rulesOf(p))
	var to []string
	for line := range strings.Lines(h.memory.anchors["satl/rdr"].text) {
		if before, _, found := strings.Cut(line, " port 8080"); found {
			to = append(to, before[strings.LastIndex(before, " ")+1:])
		}
	}
	slices.Sort(to)
	return strings.Join(slices.Compact(to), " ")
}

func (h *sharedHost) claims() []portclaims.Claim {
	h.t.Helper()
	labels := make(map[string]string)
	h.AddLabels(labels)
	report, err := portclaims.Decode(labels[portclaims.Label])
	must(h.t, err)
	return report.Claims
}

func TestRedirectsKeepTheirPorts(t *testing.T) {
	const (
		all, notAlias, notFirst, inner = "(self)", "172.16.0.1 192.0.2.1", "172.16.0.1 192.0.2.20", "172.16.0.1"
		rdr, jail                      = "rdr pass on vtnet0 inet proto tcp from any to ", " -> 10.17.89.10 port 80\n"
	)
	for _, c := range []struct {
		nat, want string
		reported  bool
	}{
		{guarded + rdr + "192.0.2.20 port = 8080" + jail, notAlias, true},
		{rdr + "192.0.2.20 port 8000:8999" + jail + guarded, notAlias, true},
		{guarded + rdr + "any port = 8080" + jail, inner, true},
		{guarded + rdr + "(vtnet0:0) port = 8080" + jail, notFirst, true},
		{guarded + rdr + "(egress) port = 8080" + jail, inner, true},
		{guarded + rdr + "! 192.0.2.20 port = 8080" + jail, notFirst, true},
		{guarded + rdr + "<sites> port = 8080" + jail, notAlias, true},
		{guarded + rdr + "192.0.2.20" + jail, notAlias, true},
		{guarded + "rdr inet proto tcp from ! 10.0.0.0/8 to (self) port = 8080" + jail, "", true},
		{guarded + "binat on vtnet0 inet from 10.17.89.10 to any -> 192.0.2.20\n", notAlias, true},
		{guarded + "rdr-anchor \"rdr/*\" all\n", notAlias, true},
		{"rdr-anchor \"rdr/*\" all\n" + guarded, notAlias, true},
		{guarded + "rdr-anchor \"outer\" all\n", notAlias, true},
		{"no rdr on vtnet0 all\n" + guarded, inner, true},

		// Only some clients, or only on some releases.
		{guarded + "rdr on vtnet0 inet proto tcp from <spam> to any port = 8080" + jail, all, true},
		{ourRedirects + rdr + "any" + jail, all, true},

		{guarded, all, false},
		{guarded + rdr + "any" + jail, all, false},
		{guarded + rdr + "192.0.2.50 port = 8080" + jail, all, false},
		{guarded + rdr + "any port = 8081" + jail, all, false},
		{guarded + "rdr on vtnet0 inet proto udp from any to any port = 8080" + jail, all, false},
		{guarded + "rdr on vtnet0 inet6 proto tcp from any to any port = 8080 -> fd00::5\n", all, false},
		{guarded + "rdr on tun7 inet proto tcp from any to any port = 8080" + jail, all, false},
		{guarded + "nat on vtnet0 inet from 10.17.89.0/24 to any -> (vtnet0:0)\n", all, false},
		{guarded + "no rdr on vtnet0 all\n", all, false},
		{guarded + "rdr-anchor \"empty/*\" all\nrdr-anchor \"loop\" all\n", all, false},
	} {
		h := newSharedHost(t)
		h.nat = c.nat
		h.memory.anchors[""] = &anchor{tables: map[string][]string{"sites": {"192.0.2.0/24", "!192.0.2.1"}}}
		h.memory.anchors["rdr/www"] = &anchor{text: rdr + "192.0.2.20 port = 8080" + jail}
		h.memory.anchors["outer"] = &anchor{text: "rdr-anchor \"/rdr/www\" all\n"}
		h.memory.anchors["loop"] = &anchor{text: "rdr-anchor \"/loop\" all\n"}
		for _, p := range []redirect.Pool{web("10.88.0.2:80"), web(), proxied("10.88.0.2:80")} {
			got := h.takes(p)
			reported := slices.ContainsFunc(h.claims(), func(c portclaims.Claim) bool { return c.Covers("tcp", 8080) })
			if got != c.want || reported != c.reported {
				t.Errorf("takes %q, want %q; reported: %t; with:\n%s", got, c.want, reported, c.nat)
			}
		}
	}
}

func TestRedirectsKeepTheirClients(t *testing.T) {
	h := newSharedHost(t)
	h.nat = guarded
	for _, from := range []string{"198.51.100.0/24", "203.0.113.7"} {
		h.nat += "rdr pass on vtnet0 inet proto tcp from " + from + " to 192.0.2.20 port = 8080 -> 10.17.89.10 port 80\n"
	}
	if got := h.takes(web("10.88.0.2:80")); got != "172.16.0.1 192.0.2.1 192.0.2.20" {
		t.Errorf("takes %q", got)
	}
	text := h.memory.anchors["satl/rdr"].text
	for _, want := range []string{
		`table <satl_o_\w+> const { 198.51.100.0/24, 203.0.113.7/32 }`,
		`rdr on .* from ! <satl_o_\w+> to 192.0.2.20 port 8080`,
		`block .* from ! <satl_o_\w+> to 192.0.2.20 port 8080`,
		`rdr on .* from any to 192.0.2.1 port 8080`,
	} {
		if !regexp.MustCompile(want).MatchString(text) {
			t.Errorf("no %s in:\n%s", want, text)
		}
	}
}

func TestRedirectsAreFollowed(t *testing.T) {
	h := newSharedHost(t)
	expect := func(when, want string) {
		t.Helper()
		if got := h.takes(web("10.88.0.2:80")); got != want {
			t.Errorf("%s: takes %q, want %q", when, got, want)
		}
	}
	h.nat = guarded + "rdr-anchor \"rdr/*\" all\n"
	expect("no jail", "(self)")
	h.memory.anchors["rdr/www"] = &anchor{text: "rdr pass on vtnet0 inet proto tcp from any to any port = 8080 -> 10.17.89.10 port 80\n"}
	expect("the jail has started", "172.16.0.1")
	delete(h.memory.anchors, "rdr/www")
	expect("it has stopped", "(self)")
	h.rules += "pass in on vtnet1 inet proto tcp from any to any port = 8080 flags S/SA keep state rdr-to 10.17.89.10\n"
	expect("the syntax of FreeBSD 15", "192.0.2.1 192.0.2.20")
}

// pfctl cuts its listing short while the rules are reloaded.
func TestRedirectsSurviveAReload(t *testing.T) {
	const theirs = "rdr pass on vtnet0 inet proto tcp from any to any port = 8080 -> 10.17.89.10 port 80\n"
	h := newSharedHost(t)
	h.nat = guarded + theirs
	want := h.takes(web("10.88.0.2:80"))
	run := h.Redirector.run
	h.Redirector.run = func(ctx context.Context, c command.Command) (string, error) {
		if !slices.Equal(c.Argv, []string{"pfctl", "-s", "nat"}) {
			return run(ctx, c)
		}
		h.rules += "pass out all\n"
		return "", nil
	}
	h.rules += "pass out all\n"
	if got := h.takes(web("10.88.0.2:80")); got != want || h.Problem() != "" {
		t.Errorf("takes %q, want %q; problem: %s", got, want, h.Problem())
	}
}

func TestJailsKeepTheirPorts(t *testing.T) {
	h := newSharedHost(t)
	www, task := bsdsys.Jail{ID: 1, Name: "www", Path: "/jails/www"}, bsdsys.Jail{ID: 2, Name: "task", Path: "/var/db/satl/containers/a"}
	h.jails = []bsdsys.Jail{www, task}
	listen := func(j bsdsys.Jail, proto, at string) {
		h.listeners = []bsdsys.JailListener{{Jail: j, Proto: proto, At: netip.MustParseAddrPort(at)}}
	}
	expect := func(when, want string) {
		t.Helper()
		if got := h.takes(web("10.88.0.2:80")); got != want {
			t.Errorf("%s: takes %q, want %q", when, got, want)
		}
	}
	const notAlias = "172.16.0.1 192.0.2.1"
	listen(task, "tcp", "0.0.0.0:8080")
	expect("a task in the host's network", "(self)")
	listen(www, "udp", "192.0.2.20:8080")
	expect("another protocol", "(self)")
	listen(www, "tcp", "0.0.0.0:8080")
	expect("a jail with all addresses", "")
	listen(www, "tcp", "192.0.2.20:8080")
	expect("a jail on the alias", notAlias)
	if !h.Yields("tcp", netip.MustParseAddrPort("192.0.2.20:8080")) || h.Yields("tcp", netip.MustParseAddrPort("192.0.2.1:8080")) {
		t.Error("the forwarder would listen on other addresses")
	}
	if claims := h.claims(); len(claims) == 0 || claims[0].By != "jail www" || claims[0].Proto != "tcp" {
		t.Errorf("reported: %+v", claims)
	}
	h.listeners = nil
	expect("its server restarts", notAlias)
	h.jails, h.broken = nil, errors.New("unreadable")
	expect("the sockets cannot be read", notAlias)
	h.broken = nil
	expect("the jail is gone", "(self)")
	listen(www, "tcp", "127.0.1.1:8080")
	expect("a jail on a loopback address", "172.16.0.1 192.0.2.1 192.0.2.20")
	if claims := h.claims(); len(claims) > 0 {
		t.Errorf("reported: %+v", claims)
	}
}

// pf can see the packets of a jail on a bridge, whose address is not the host's.
func TestOnlyOwnAddressesAreRedirected(t *testing.T) {
	for addr, want := range map[string]string{"192.0.2.20": "192.0.2.20", "192.0.2.50": ""} {
		p := web("10.88.0.2:80")
		p.HostIP = netip.MustParseAddr(addr)
		if got := newSharedHost(t).takes(p); got != want {
			t.Errorf("published on %s: takes %q", addr, got)
		}
	}
}
