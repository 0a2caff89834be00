// SPDX-License-Identifier: BSD-2-Clause

package dns

import (
	"context"
	"net/netip"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

func TestReverseAddr(t *testing.T) {
	for _, addr := range []string{"10.88.0.2", "fd00::2", "2001:db8::1234:5678"} {
		name, err := dns.ReverseAddr(addr)
		if err != nil {
			t.Fatal(err)
		}
		if got, ok := reverseAddr(strings.TrimSuffix(name, ".")); !ok || got.String() != addr {
			t.Errorf("%s: %s, %t", name, got, ok)
		}
	}
	for _, name := range []string{"ip6.arpa", "1.0.ip6.arpa", "x" + strings.Repeat(".0", 31) + ".ip6.arpa", strings.Repeat("00.", 16) + "ip6.arpa", "www.example.com", "2.0.88.in-addr.arpa"} {
		if got, ok := reverseAddr(name); ok {
			t.Errorf("%s: %s", name, got)
		}
	}
}

// late knows a name only after Await.
type late struct {
	comes, settles bool // in time
	waited         bool
}

func (l *late) Lookup(netip.Addr, string) ([]netip.Addr, bool) {
	return []netip.Addr{netip.MustParseAddr("10.88.0.2")}, l.waited && l.comes
}

func (l *late) Await(ctx context.Context, _ netip.Addr, _ string) bool {
	_, bounded := ctx.Deadline()
	l.waited = bounded
	return l.settles
}

func (*late) LookupExternal(netip.Addr, string) ([]netip.Addr, bool) { return nil, false }
func (*late) Search(netip.Addr) []string                             { return nil }
func (*late) Reverse(_, _ netip.Addr) (string, bool)                 { return "", false }

// Before a starting node has heard of all services, neither it nor the host's resolver answers
// that a name does not exist.
func TestUnknownNameOfANodeThatStarts(t *testing.T) {
	asker := netip.MustParseAddr("10.88.0.9")
	question := new(dns.Msg).SetQuestion("web.", dns.TypeA)
	for _, c := range []struct {
		comes, settles bool
		want           string
	}{{true, true, "10.88.0.2"}, {false, true, "forwarded"}, {true, false, "SERVFAIL"}} {
		got := "forwarded"
		reply := New(&late{comes: c.comes, settles: c.settles}, Config{}).local(question, asker)
		switch {
		case reply != nil && len(reply.Answer) == 1:
			got = reply.Answer[0].(*dns.A).A.String()
		case reply != nil:
			got = dns.RcodeToString[reply.Rcode]
		}
		if got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
