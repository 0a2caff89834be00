// SPDX-License-Identifier: BSD-2-Clause

package dns

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

func (fakeNames) LookupExternal(_ netip.Addr, name string) ([]netip.Addr, bool) {
	return addrs(1), strings.HasPrefix(name, "hostname.")
}

func TestOutsideNamesPrecedeHostnames(t *testing.T) {
	start(t, Config{Upstreams: []netip.AddrPort{newUpstream(t, "127.0.0.53", example).addr}})
	for name, want := range map[string]string{"hostname.example.com.": "192.0.2.80", "Hostname.invalid.": "10.88.0.2", "other.invalid.": ""} {
		if got := strings.Join(answers(ask(t, "udp", place.String(), name, dns.TypeA)), " "); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}

func TestDenialOfFutureHostnameExpiresSoon(t *testing.T) {
	const day = 86400
	up := newUpstream(t, "127.0.0.53", func(w dns.ResponseWriter, r *dns.Msg) {
		reply := noSuchName(r)
		_, zone, _ := strings.Cut(r.Question[0].Name, ".")
		reply.Ns[0].Header().Name, reply.Ns[0].Header().Ttl = dns.Fqdn(zone), day
		if err := w.WriteMsg(reply); err != nil {
			t.Error(err)
		}
	})
	start(t, Config{Upstreams: []netip.AddrPort{up.addr}})
	for name, want := range map[string]uint32{"etcd2.": negativeTTL, "none.example.com.": day} {
		if r := ask(t, "udp", place.String(), name, dns.TypeA); len(r.Ns) != 1 || r.Ns[0].Header().Ttl != want {
			t.Errorf("want a TTL of %d:\n%s", want, r)
		}
	}
}
