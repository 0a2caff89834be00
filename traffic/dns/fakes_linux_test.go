// SPDX-License-Identifier: BSD-2-Clause

package dns

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"satld/test/nettest"
)

// patience is the time limit for answers that are expected.
const patience = 20 * time.Second

// fakeNames is a fixed table of names. It is empty for the client 127.0.0.9.
type fakeNames struct {
	names   map[string][]netip.Addr
	reverse map[netip.Addr]string
	await   func(ctx context.Context, name string) bool // nil: all are known
}

func (f fakeNames) Await(ctx context.Context, _ netip.Addr, name string) bool {
	return f.await == nil || f.await(ctx, name)
}

func (f fakeNames) Lookup(asker netip.Addr, name string) ([]netip.Addr, bool) {
	if asker == netip.MustParseAddr("127.0.0.9") {
		return nil, false
	}
	a, ok := f.names[name]
	return slices.Clone(a), ok
}

func (f fakeNames) Reverse(_, a netip.Addr) (string, bool) { n, ok := f.reverse[a]; return n, ok }

// Search gives the client 127.0.0.8 a search list of its own.
func (f fakeNames) Search(asker netip.Addr) []string {
	if asker == netip.MustParseAddr("127.0.0.8") {
		return []string{".", "own."}
	}
	return nil
}

func addrs(n int) (out []netip.Addr) {
	for i := range n {
		out = append(out, netip.AddrFrom4([4]byte{10, 88, byte(i >> 8), byte(i + 2)}))
	}
	return out
}

var names = fakeNames{
	names: map[string][]netip.Addr{
		"web": addrs(3), "tasks.web": addrs(3), "web.1": addrs(1), "down": nil, "many": addrs(100), "web.1.abcdef": addrs(1),
		"dual": append(addrs(1), netip.MustParseAddr("fd00::2")),
	},
	reverse: map[netip.Addr]string{addrs(1)[0]: "web.1.abcdef", netip.MustParseAddr("10.88.9.9"): strings.Repeat("x", 64) + ".net"},
}

// upstream is a resolver on a loopback address.
type upstream struct {
	addr  netip.AddrPort
	asked atomic.Int64
	tcp   atomic.Int64
}

func newUpstream(t testing.TB, ip string, answer func(w dns.ResponseWriter, r *dns.Msg)) *upstream {
	t.Helper()
	nettest.Require(t) // port 53
	u := &upstream{addr: netip.AddrPortFrom(netip.MustParseAddr(ip), 53)}
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, r *dns.Msg) {
		u.asked.Add(1)
		if _, tcp := w.RemoteAddr().(*net.TCPAddr); tcp {
			u.tcp.Add(1)
		}
		answer(w, r)
	})
	for _, network := range []string{"udp", "tcp"} {
		up := make(chan struct{})
		srv := &dns.Server{Addr: u.addr.String(), Net: network, Handler: handler, NotifyStartedFunc: func() { close(up) }}
		ended := make(chan error, 1)
		go func() { ended <- srv.ListenAndServe() }()
		select {
		case <-up:
		case err := <-ended:
			t.Fatal(err)
		}
		// Shutdown may return while ListenAndServe is still closing the socket.
		t.Cleanup(func() { nettest.Must(t, errors.Join(srv.Shutdown(), <-ended)) })
	}
	return u
}

// example answers A queries with 192.0.2.80, and those for names under .invalid with NXDOMAIN.
func example(w dns.ResponseWriter, r *dns.Msg) {
	m := new(dns.Msg).SetReply(r)
	switch {
	case strings.HasSuffix(r.Question[0].Name, "invalid."):
		m.Rcode = dns.RcodeNameError
	case r.Question[0].Qtype == dns.TypeA:
		rr, _ := dns.NewRR(r.Question[0].Name + " 300 IN A 192.0.2.80")
		m.Answer = []dns.RR{rr}
	}
	_ = w.WriteMsg(m)
}

var place = netip.MustParseAddrPort("127.0.0.1:53")

// start serves at place until the test ends.
func start(t testing.TB, cfg Config) *Server {
	t.Helper()
	return startFor(t, cfg, Client{})
}

func startFor(t testing.TB, cfg Config, client Client) *Server {
	t.Helper()
	nettest.Require(t)
	if cfg.ResolvConf == "" {
		cfg.ResolvConf = filepath.Join(t.TempDir(), "none")
	}
	s := New(names, cfg)
	stop := serveAtPlace(t, s, client)
	t.Cleanup(func() { stop(context.Background()) })
	return s
}

func serveAtPlace(t testing.TB, s *Server, client Client) (stop func(context.Context)) {
	t.Helper()
	udp, err := net.ListenPacket("udp4", place.String())
	nettest.Must(t, err)
	tcp, err := net.Listen("tcp4", place.String())
	nettest.Must(t, err)
	return s.Serve(Sockets{UDP: udp, TCP: tcp, Addr: place, Client: func() Client { return client }})
}

// originOf returns the origin of a query of the client, with room to forward it.
func originOf(client Client) origin {
	return origin{Client: client, inFlight: make(chan struct{}, maxInFlight)}
}

func ask(t testing.TB, network, server, name string, qtype uint16, change ...func(*dns.Msg)) *dns.Msg {
	t.Helper()
	q := new(dns.Msg)
	q.SetQuestion(name, qtype)
	for _, c := range change {
		c(q)
	}
	c := &dns.Client{Net: network, Timeout: patience}
	r, _, err := c.Exchange(q, server)
	if err != nil {
		t.Fatalf("%s %s: %v", name, dns.TypeToString[qtype], err)
	}
	if r.Id != q.Id {
		t.Errorf("%s: answer to another question", name)
	}
	return r
}

func answers(r *dns.Msg) (out []string) {
	for _, rr := range r.Answer {
		switch rr := rr.(type) {
		case *dns.A:
			out = append(out, rr.A.String())
		case *dns.AAAA:
			out = append(out, rr.AAAA.String())
		case *dns.PTR:
			out = append(out, rr.Ptr)
		default:
			out = append(out, rr.String())
		}
	}
	slices.Sort(out)
	return out
}

// writer is a client in memory.
type writer struct {
	dns.ResponseWriter
	from net.Addr
	got  *dns.Msg
}

func (w *writer) RemoteAddr() net.Addr        { return w.from }
func (w *writer) WriteMsg(m *dns.Msg) error   { w.got = m; return nil }
func (w *writer) Write(b []byte) (int, error) { return len(b), nil }
