// SPDX-License-Identifier: BSD-2-Clause

package dns

import (
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
)

// A client that continues in its search domain after an empty answer does not reach an outside host
// of the service's name. The server has no upstream, so that forwarded queries get SERVFAIL.
func TestSearchEndsAtService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(names, Config{Upstreams: []netip.AddrPort{}})
		check := func(from, name string, qtype uint16, forwarded bool) {
			t.Helper()
			w := &writer{from: &net.UDPAddr{IP: net.ParseIP(from)}}
			s.answer(w, new(dns.Msg).SetQuestion(name, qtype), originOf(Client{}))
			if (w.got.Rcode != dns.RcodeSuccess) != forwarded {
				t.Errorf("from %s: %s", from, w.got)
			}
		}
		const asker = "127.0.0.8"
		check(asker, "down.own.", dns.TypeA, true)
		check(asker, "Down.", dns.TypeA, false)
		check(asker, "down.OWN.", dns.TypeA, false)
		check("127.0.0.1", "down.own.", dns.TypeA, true)
		for _, qtype := range []uint16{dns.TypeA, dns.TypeAAAA} {
			check(asker, "web.", qtype, false)
			check(asker, "web.own.", qtype, qtype == dns.TypeA) // it has an IPv4 address only
		}
		time.Sleep(2 * followUpTime)
		check(asker, "down.own.", dns.TypeA, true)
		check(asker, "web.", dns.TypeAAAA, false)
		if n := len(s.followUps.until); n != 1 {
			t.Errorf("%d queries are expected, want 1", n)
		}
	})
}
