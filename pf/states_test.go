// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"satld/internal/host/sockets"
	"satld/traffic/redirect"
)

func anyOf(addrs ...netip.Addr) func(netip.Addr) bool {
	return func(a netip.Addr) bool { return slices.Contains(addrs, a) }
}

func idsOf(states []stateID) string {
	var ids []string
	for _, s := range states {
		ids = append(ids, s.id)
	}
	return strings.Join(ids, " ")
}

func TestResets(t *testing.T) {
	states := parseStates(`all tcp 10.89.0.2:80 (192.0.2.1:8080) <- 192.0.2.9:4445       ESTABLISHED:ESTABLISHED
   [4000000000 + 65728] wscale 6  [17 + 65728] wscale 6
   id: 01 creatorid: 8
all tcp 10.89.0.1:5000 (192.0.2.9:4445) -> 10.89.0.2:80       ESTABLISHED:ESTABLISHED
   [17 + 65728] wscale 6  [4000000000 + 65728] wscale 6
   id: 02 creatorid: 8
all tcp 10.89.0.3:80 (192.0.2.1:8080) <- 192.0.2.9:4446       ESTABLISHED:ESTABLISHED
   [5 + 65728] wscale 6  [6 + 65728] wscale 6
   id: 03 creatorid: 8
`)
	got, swapped := resets(states, []redirect.Flow{{Lost: netip.MustParseAddr("10.89.0.2")}}, redirect.HostView{})
	if want := sockets.Reset(ports("10.89.0.2:80")[0], ports("192.0.2.9:4445")[0], 4000000000); len(got) != 1 || got[0] != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if want := sockets.Reset(ports("10.89.0.2:80")[0], ports("192.0.2.9:4445")[0], 0x00286bee); len(swapped) != 1 || swapped[0] != want {
		t.Errorf("with swapped bytes: got %+v, want %+v", swapped, want)
	}
}

// The listing is from FreeBSD 14.
func TestStates(t *testing.T) {
	text, err := os.ReadFile("../testdata/freebsd/pfctl-states.txt")
	if err != nil {
		t.Fatal(err)
	}
	states := parseStates(string(text))
	var ids []string
	for _, s := range states {
		ids = append(ids, s.id)
	}
	if got := strings.Join(ids, " "); got != "01 02 03 04 05 06 07 08 09 10 11 12 13" {
		t.Fatalf("states: got %+v", states)
	}
	if s := states[0]; s.Proto != "udp" || s.Answers.String() != "10.89.0.2:5300" || s.Dialled.String() != "10.89.0.1:5300" || s.HalfOpen {
		t.Errorf("state: got %+v", s)
	}
	h := redirect.HostView{Subnets: []redirect.Subnet{{Prefix: netip.MustParsePrefix("10.89.0.0/24")}},
		Local: anyOf(netip.MustParseAddr("10.89.0.1"), netip.MustParseAddr("192.0.2.1"))}
	udp := redirect.Flow{Key: redirect.Key{Proto: "udp", Published: 5300}}
	tcp := redirect.Flow{Key: redirect.Key{Proto: "tcp", Published: 8080}}
	gone := redirect.Flow{Key: redirect.Key{Proto: "tcp", Published: 8080}, Endpoint: ports("10.89.0.2:80")[0], All: true}
	for i, c := range []struct {
		flow redirect.Flow
		keep string
		want string
	}{
		// 06 was not redirected yet; 08 only passes through; 02 is the counterpart of 01; 10
		// has lost its counterpart; 11 is the host's own; 07 has another port.
		{udp, "", "01 06 02 10"},
		{udp, "10.89.0.2:5300", "06 10"},
		{tcp, "", "04 10"}, // the established one stays (pool-2)
		{tcp, "10.89.0.2:80", "10"},
		{gone, "", "03 04 10 12"},
		{redirect.Flow{Key: redirect.Key{Proto: "tcp", Published: 8080}, Endpoint: ports("10.89.0.3:80")[0], All: true}, "", "10"},
		{redirect.Flow{Key: redirect.Key{Proto: "tcp", HostIP: netip.MustParseAddr("192.0.2.1"), Published: 8080}}, "", "04 10"},
		{redirect.Flow{Key: redirect.Key{Proto: "tcp", HostIP: netip.MustParseAddr("192.0.2.2"), Published: 8080}}, "", "10"},
		{redirect.Flow{Key: redirect.Key{Proto: "tcp", Published: 22}}, "", "10"}, // the operator's own (pool-9)
		{redirect.Flow{Key: redirect.Key{Proto: "tcp", Published: 22}, All: true}, "", "10"},
	} {
		if c.keep != "" {
			c.flow.Keep = ports(c.keep)
		}
		if got := idsOf(statesToKill(states, []redirect.Flow{c.flow}, h)); got != c.want {
			t.Errorf("row %d: %s, want %s", i, got, c.want)
		}
	}
}

// A reply that was under way during a cut leaves states in the wrong direction. They are killed
// when their endpoint returns to the pool, and its other flows stay.
func TestReversedStates(t *testing.T) {
	states := parseStates(`all udp 192.0.2.9:4445 <- 10.89.0.2:53       NO_TRAFFIC:SINGLE
   id: 01 creatorid: 5242698a
all udp 192.0.2.1:59208 (10.89.0.2:53) -> 192.0.2.9:4445       SINGLE:NO_TRAFFIC
   id: 02 creatorid: 5242698a
all udp 192.0.2.1:59209 (10.89.0.2:40000) -> 192.0.2.9:53       SINGLE:NO_TRAFFIC
   id: 03 creatorid: 5242698a
all udp 192.0.2.1:59210 (10.89.0.3:53) -> 192.0.2.9:4445       SINGLE:NO_TRAFFIC
   id: 04 creatorid: 5242698a
all tcp 192.0.2.1:59211 (10.89.0.2:53) -> 192.0.2.9:4445       ESTABLISHED:ESTABLISHED
   id: 05 creatorid: 5242698a
`)
	h := redirect.HostView{Subnets: []redirect.Subnet{{Prefix: netip.MustParsePrefix("10.89.0.0/24")}}, Local: anyOf(netip.MustParseAddr("192.0.2.1"))}
	flow := redirect.Flow{Key: redirect.Key{Proto: "udp", Published: 5300}, Keep: ports("10.89.0.2:53", "10.89.0.3:53"), Joined: ports("10.89.0.2:53")}
	if got := idsOf(statesToKill(states, []redirect.Flow{flow}, h)); got != "01 02" {
		t.Errorf("killed %s, want 01 02", got)
	}
}

// Connections to endpoints on other nodes are cut like local ones. Their outbound state shows
// this node's overlay address as the client. Connections between tasks on different nodes,
// which pf sees if it filters the ports of bridges, and those that another node redirected to
// a task here, are not cut.
func TestRemoteStates(t *testing.T) {
	const listing = `all udp 10.0.1.20:5300 (192.0.2.1:5300) <- 198.51.100.7:4000       MULTIPLE:MULTIPLE
   id: 01 creatorid: 1
all udp 10.0.1.7:60000 (198.51.100.7:4000) -> 10.0.1.20:5300       MULTIPLE:MULTIPLE
   id: 02 creatorid: 1
all tcp 10.0.1.20:80 (192.0.2.1:8080) <- 198.51.100.7:4001       ESTABLISHED:ESTABLISHED
   id: 03 creatorid: 1
all tcp 10.0.1.7:60001 (198.51.100.7:4001) -> 10.0.1.20:80       ESTABLISHED:ESTABLISHED
   id: 04 creatorid: 1
all udp 10.0.1.20:5300 <- 10.0.1.30:5000       SINGLE:MULTIPLE
   id: 05 creatorid: 1
all udp 10.0.1.30:5000 -> 10.0.1.20:5300       MULTIPLE:SINGLE
   id: 06 creatorid: 1
all udp 10.0.1.30:5300 <- 10.0.1.8:6000       SINGLE:MULTIPLE
   id: 07 creatorid: 1
all udp 10.0.1.8:6000 -> 10.0.1.30:5300       MULTIPLE:SINGLE
   id: 08 creatorid: 1
all udp 192.0.2.1:30000 -> 192.0.2.2:4789       MULTIPLE:SINGLE
   id: 09 creatorid: 1
all udp 10.0.1.7:60002 -> 10.0.1.20:5300       MULTIPLE:SINGLE
   id: 10 creatorid: 1
all tcp 10.0.1.7:60003 -> 10.0.1.20:80       ESTABLISHED:ESTABLISHED
   id: 11 creatorid: 1
all tcp 10.0.1.40:6001 -> 10.0.1.20:80       ESTABLISHED:ESTABLISHED
   id: 12 creatorid: 1
`
	const left = `all tcp 10.0.1.7:60004 (198.51.100.7:4002) -> 10.0.1.20:80       ESTABLISHED:ESTABLISHED
   id: 13 creatorid: 1
all udp 10.0.1.7:60005 (198.51.100.7:4003) -> 10.0.1.20:5300       MULTIPLE:MULTIPLE
   id: 14 creatorid: 1
`
	h := redirect.HostView{Subnets: []redirect.Subnet{front, across},
		Local: anyOf(netip.MustParseAddr("192.0.2.1"), front.Gateway(), across.Gateway())}
	gone := ports("10.0.1.20:80")[0]
	for i, c := range []struct {
		flow redirect.Flow
		want string
	}{
		{redirect.Flow{Key: redirect.Key{Proto: "udp", Published: 5300}, Keep: ports("10.0.1.20:5300")}, ""},
		{redirect.Flow{Key: redirect.Key{Proto: "udp", Published: 5300}, Keep: ports("10.0.1.21:5300")}, "01 02"},
		{redirect.Flow{Key: redirect.Key{Proto: "tcp", Published: 8080}}, ""},
		{redirect.Flow{Key: redirect.Key{Proto: "tcp", Published: 8080}, Endpoint: gone, All: true}, "03 04"},
	} {
		if got := idsOf(statesToKill(parseStates(listing), []redirect.Flow{c.flow}, h)); got != c.want {
			t.Errorf("row %d: %s, want %s", i, got, c.want)
		}
		// States whose counterparts an earlier attempt has killed.
		if got, want := idsOf(statesToKill(parseStates(listing+left), []redirect.Flow{c.flow}, h)), strings.TrimSpace(c.want+" 13 14"); got != want {
			t.Errorf("row %d: %s, want %s", i, got, want)
		}
	}
}

func TestIPv6States(t *testing.T) {
	const listing = `all udp fd00:1::2[53] (2001:db8::1[5300]) <- 2001:db8::7[4000]       MULTIPLE:MULTIPLE
   id: 01 creatorid: 1
all udp fd00:1::1[60000] (2001:db8::7[4000]) -> fd00:1::2[53]       MULTIPLE:MULTIPLE
   id: 02 creatorid: 1
all udp fd00:1::3[53] (2001:db8::1[5300]) <- 2001:db8::7[4001]       MULTIPLE:MULTIPLE
   id: 03 creatorid: 1
all udp fd00:1::1[60001] -> fd00:1::2[53]       MULTIPLE:MULTIPLE
   id: 04 creatorid: 1
all ipv6-icmp ff02::1:ff00:2[135] <- fd00:1::3       NO_TRAFFIC:NO_TRAFFIC
   id: 05 creatorid: 1
`
	h := redirect.HostView{Subnets: []redirect.Subnet{back6}, Local: anyOf(host6, back6.Gateway())}
	for host, want := range map[netip.Addr]string{netip.IPv6Unspecified(): "01 02", host6: "01 02", netip.IPv4Unspecified(): ""} {
		flow := redirect.Flow{Key: redirect.Key{Proto: "udp", HostIP: host, Published: 5300}, Keep: ports("[fd00:1::3]:53")}
		if got := idsOf(statesToKill(parseStates(listing), []redirect.Flow{flow}, h)); got != want {
			t.Errorf("%s: %s, want %s", flow.Key, got, want)
		}
	}
}

func FuzzParseStates(f *testing.F) {
	f.Add("all udp 10.89.0.2:5300 (10.89.0.1:5300) <- 10.89.0.4:4445 A:B\n   id: 1 creatorid: 2\n")
	f.Add("all udp a b <- c\n <-\n")
	f.Fuzz(func(t *testing.T, text string) {
		for _, s := range parseStates(text) {
			if s.id == "" || !s.Answers.IsValid() || !s.Dialled.IsValid() {
				t.Errorf("state: got %+v", s)
			}
		}
		missingAnchorLines(text, text)
		leftovers(strings.Fields(text), redirect.Rules{})
	})
}
