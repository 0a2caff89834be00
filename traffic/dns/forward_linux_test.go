// SPDX-License-Identifier: BSD-2-Clause

package dns

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"satld/test/nettest"
	"satld/test/testutil"
)

func TestForwardFindsOneThatAnswers(t *testing.T) {
	silent := newUpstream(t, "127.0.0.51", func(dns.ResponseWriter, *dns.Msg) {})
	broken := newUpstream(t, "127.0.0.52", func(w dns.ResponseWriter, r *dns.Msg) {
		_ = w.WriteMsg(new(dns.Msg).SetRcode(r, dns.RcodeServerFailure))
	})
	liar := newUpstream(t, "127.0.0.54", func(w dns.ResponseWriter, r *dns.Msg) {
		m := new(dns.Msg).SetReply(r)
		m.Question[0].Name = "elsewhere."
		_ = w.WriteMsg(m)
	})
	good := newUpstream(t, "127.0.0.53", example)
	refusing := netip.MustParseAddrPort("127.0.0.77:53")
	start(t, Config{Upstreams: []netip.AddrPort{refusing, silent.addr, broken.addr, liar.addr, good.addr}})
	begin := time.Now()
	if r := ask(t, "udp", place.String(), "example.com.", dns.TypeA); r.Rcode != dns.RcodeSuccess || len(r.Answer) != 1 {
		t.Errorf("%s", r)
	}
	if took := time.Since(begin); took > testutil.Scaled(2*upstreamTimeout) {
		t.Errorf("took %s", took)
	}
}

// A slow resolver's answer counts even after the next one was asked.
func TestForwardWaitsForSlowResolver(t *testing.T) {
	next := make(chan struct{})
	slow := newUpstream(t, "127.0.0.51", func(w dns.ResponseWriter, r *dns.Msg) {
		<-next
		example(w, r)
	})
	silent := newUpstream(t, "127.0.0.52", func(dns.ResponseWriter, *dns.Msg) { close(next) })
	start(t, Config{Upstreams: []netip.AddrPort{slow.addr, silent.addr}})
	if r := ask(t, "udp", place.String(), "example.com.", dns.TypeA); len(r.Answer) != 1 {
		t.Errorf("%s", r)
	}
}

func TestInternalNetworkIsNotForwarded(t *testing.T) {
	up := newUpstream(t, "127.0.0.53", example)
	startFor(t, Config{Upstreams: []netip.AddrPort{up.addr}}, Client{Internal: true})
	for name, want := range map[string]int{
		"web.": dns.RcodeSuccess, "unknown.": dns.RcodeNameError, "secret.example.com.": dns.RcodeNameError,
		"1.2.0.192.in-addr.arpa.": dns.RcodeNameError,
	} {
		for _, network := range []string{"udp", "tcp"} {
			if r := ask(t, network, place.String(), name, dns.TypeA); r.Rcode != want {
				t.Errorf("%s: %s", name, dns.RcodeToString[r.Rcode])
			}
		}
	}
	if n := up.asked.Load(); n != 0 {
		t.Errorf("%d queries left the network", n)
	}
}

// musl does not search with ndots:0, so the server does.
func TestSearchDomains(t *testing.T) {
	newUpstream(t, "127.0.0.53", func(w dns.ResponseWriter, r *dns.Msg) {
		switch name := r.Question[0].Name; {
		case name == "flaky.corp.":
			_ = w.WriteMsg(new(dns.Msg).SetRcode(r, dns.RcodeServerFailure))
		case dns.CountLabel(name) == 1:
			_ = w.WriteMsg(new(dns.Msg).SetRcode(r, dns.RcodeNameError))
		default:
			example(w, r)
		}
	})
	conf := filepath.Join(t.TempDir(), "resolv.conf")
	nettest.Must(t, os.WriteFile(conf, []byte("nameserver 127.0.0.53\nsearch invalid a..b corp\n"), 0o644))
	s := start(t, Config{ResolvConf: conf})
	for _, c := range []struct {
		from, name string
		qtype      uint16
		want       string
	}{
		{"127.0.0.1", "wiki.", dns.TypeA, "NOERROR 192.0.2.80 wiki. 5 IN CNAME wiki.corp."},
		{"127.0.0.8", "wiki.", dns.TypeA, "NOERROR 192.0.2.80 wiki. 5 IN CNAME wiki.own."},
		{"127.0.0.1", "wiki.", dns.TypeAAAA, "NOERROR wiki. 5 IN CNAME wiki.corp."},
		{"127.0.0.1", "web.1.", dns.TypeA, "NOERROR 10.88.0.2"},
		{"127.0.0.1", "down.", dns.TypeA, "NOERROR"},
		{"127.0.0.1", "example.com.", dns.TypeA, "NOERROR 192.0.2.80"},
		{"127.0.0.1", "com.", dns.TypeNS, "NXDOMAIN"},
		{"127.0.0.1", "flaky.", dns.TypeA, "SERVFAIL"},
	} {
		w, q := &writer{from: &net.UDPAddr{IP: net.ParseIP(c.from)}}, new(dns.Msg).SetQuestion(c.name, c.qtype)
		s.answer(w, q, originOf(Client{}))
		got := strings.Fields(dns.RcodeToString[w.got.Rcode] + " " + strings.Join(answers(w.got), " "))
		if strings.Join(got, " ") != c.want || w.got.Id != q.Id || !sameQuestion(w.got, q) {
			t.Errorf("%+v: %s", c, w.got)
		}
	}
}

func TestAddressOfOverlongName(t *testing.T) {
	start(t, Config{})
	if r := ask(t, "udp", place.String(), "9.9.88.10.in-addr.arpa.", dns.TypePTR); r.Rcode != dns.RcodeSuccess || len(r.Answer) != 0 {
		t.Errorf("%s", r)
	}
}

func TestForwardGivesUp(t *testing.T) {
	var silent []netip.AddrPort
	for i := range 5 {
		silent = append(silent, newUpstream(t, fmt.Sprintf("127.0.0.%d", 60+i), func(dns.ResponseWriter, *dns.Msg) {}).addr)
	}
	start(t, Config{Upstreams: silent})
	begin := time.Now()
	r := ask(t, "udp", place.String(), "example.com.", dns.TypeA)
	if took := time.Since(begin); r.Rcode != dns.RcodeServerFailure || took > testutil.Scaled(5*time.Second) {
		t.Errorf("%s after %s", dns.RcodeToString[r.Rcode], took)
	}
}

func TestNoUpstream(t *testing.T) {
	start(t, Config{})
	for name, want := range map[string]int{"unknown.": dns.RcodeNameError, "example.com.": dns.RcodeServerFailure} {
		r := ask(t, "udp", place.String(), name, dns.TypeA)
		if r.Rcode != want {
			t.Errorf("%s: %s", name, dns.RcodeToString[r.Rcode])
		}
		if want == dns.RcodeNameError && len(r.Ns) != 1 {
			t.Errorf("%s: no SOA", name)
		}
	}
}

// The host's resolv.conf may list the server's own address, which it must not ask.
func TestNeverAsksItself(t *testing.T) {
	conf := filepath.Join(t.TempDir(), "resolv.conf")
	nettest.Must(t, os.WriteFile(conf, []byte("nameserver 127.0.0.1\n"), 0o644))
	start(t, Config{ResolvConf: conf})
	begin := time.Now()
	if r := ask(t, "udp", place.String(), "example.com.", dns.TypeA); r.Rcode != dns.RcodeServerFailure || time.Since(begin) > testutil.Scaled(time.Second) {
		t.Errorf("%s after %s", dns.RcodeToString[r.Rcode], time.Since(begin))
	}
}
