// SPDX-License-Identifier: BSD-2-Clause

package portclaims

import (
	"net/netip"
	"strings"
	"testing"
)

func addrs(list string) (out []netip.Addr) {
	for text := range strings.FieldsSeq(list) {
		a, _ := netip.ParseAddr(text) // "*" is the invalid address
		out = append(out, a)
	}
	return out
}

func TestShare(t *testing.T) {
	label, err := Report{
		Addrs: addrs("192.0.2.10 192.0.2.20 10.17.89.5 2001:db8::1"), Inner: addrs("10.17.89.5"),
		Claims: []Claim{
			{By: "jail www", Proto: "tcp", First: 80, Last: 80, Addrs: addrs("192.0.2.20")},
			{By: "a rule", Proto: "tcp", First: 440, Last: 449, Addrs: addrs("192.0.2.10 192.0.2.20")},
			{By: "a trap", First: 25, Last: 25, Addrs: addrs("192.0.2.10"), Partial: true},
		},
	}.Encode()
	if err != nil {
		t.Fatal(err)
	}
	report, err := Decode(label)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		proto    string
		port     uint16
		on, want string
		lost     bool
	}{
		{"tcp", 80, "*", "port 80/tcp is published on 192.0.2.10, 10.17.89.5, 2001:db8::1 of node n: jail www keeps it on 192.0.2.20", false},
		{"tcp", 80, "0.0.0.0", "port 80/tcp is published on 192.0.2.10, 10.17.89.5 of node n: jail www keeps it on 192.0.2.20", false},
		{"tcp", 80, "192.0.2.20", "port 80/tcp is published on no address of node n: jail www keeps it on 192.0.2.20", true},
		{"tcp", 443, "*", "port 443/tcp is published on 10.17.89.5, 2001:db8::1 of node n: a rule keeps it on 192.0.2.10, 192.0.2.20", true},
		{"udp", 25, "192.0.2.10", "port 25/udp is published on 192.0.2.10 of node n: a trap competes for it on 192.0.2.10", false},
		{"tcp", 80, "192.0.2.10 127.0.0.1", "", false},
		{"tcp", 80, "198.51.100.1", "", false},
		{"tcp", 80, "::", "", false},
		{"udp", 80, "*", "", false},
		{"tcp", 81, "*", "", false},
	} {
		share, got := report.Share(c.proto, c.port, addrs(c.on)...), ""
		if len(share.Theirs) > 0 {
			got = share.Describe("n")
		}
		if got != c.want || share.Lost != c.lost {
			t.Errorf("%d/%s on %s: %q, lost: %t", c.port, c.proto, c.on, got, share.Lost)
		}
	}
}

func TestBadLabel(t *testing.T) {
	if _, err := Decode("{"); err == nil || !strings.Contains(err.Error(), Label) {
		t.Errorf("got %v", err)
	}
}
