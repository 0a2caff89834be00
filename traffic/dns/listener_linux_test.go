// SPDX-License-Identifier: BSD-2-Clause

package dns

import (
	"context"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/miekg/dns"

	"satld/test/nettest"
)

// The wait for the cluster's names counts toward the time of a query, and a client whose resolver
// is silent does not use up the forwarded queries of another.
func TestServeClients(t *testing.T) {
	upstream := newUpstream(t, "127.0.0.52", example)
	awaited := make(chan time.Time, 1)
	s := New(fakeNames{await: func(_ context.Context, name string) bool {
		if name == "first" {
			awaited <- time.Now()
		}
		return true
	}}, Config{})
	serve := func(dial DialFunc) string {
		udp, err := net.ListenPacket("udp4", "127.0.0.1:0")
		nettest.Must(t, err)
		tcp, err := net.Listen("tcp4", "127.0.0.1:0")
		nettest.Must(t, err)
		stop := s.Serve(Sockets{UDP: udp, TCP: tcp, Dial: dial, Client: func() Client { return Client{Upstreams: []netip.AddrPort{upstream.addr}} }})
		t.Cleanup(func() { stop(t.Context()) })
		return udp.LocalAddr().String()
	}
	deadlines := make(chan time.Time, 2*maxInFlight)
	silent, err := dns.Dial("udp", serve(func(ctx context.Context, _, _ string) (net.Conn, error) {
		by, _ := ctx.Deadline()
		deadlines <- by
		<-ctx.Done()
		return nil, ctx.Err()
	}))
	nettest.Must(t, err)
	defer silent.Close()
	nettest.Must(t, silent.WriteMsg(new(dns.Msg).SetQuestion("first.", dns.TypeMX)))
	if left := (<-deadlines).Sub(<-awaited); left <= 0 || left > answerTimeout {
		t.Errorf("the query ends %s after the wait began, want at most %s", left, answerTimeout)
	}
	for range maxInFlight - 1 {
		nettest.Must(t, silent.WriteMsg(new(dns.Msg).SetQuestion("example.com.", dns.TypeA)))
		<-deadlines
	}
	if r := ask(t, "udp", serve(nil), "example.com.", dns.TypeA); len(r.Answer) != 1 {
		t.Errorf("the other client gets %s", r)
	}
}
