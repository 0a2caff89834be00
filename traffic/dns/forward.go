// SPDX-License-Identifier: BSD-2-Clause

package dns

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/miekg/dns"
)

const (
	// upstreamTimeout is the wait for a resolver until the next one is asked too.
	upstreamTimeout = 1500 * time.Millisecond
	// answerTimeout is the time for a whole query: less than the 5 s after which clients
	// retry (resolv.conf(5), timeout).
	answerTimeout = 4500 * time.Millisecond
)

// forward answers a query through the client's resolvers, or else the host's. If there are none, names of a
// single label do not exist, and all others get SERVFAIL.
func (s *Server) forward(ctx context.Context, r *dns.Msg, at origin, overTCP bool) *dns.Msg {
	select {
	case at.inFlight <- struct{}{}:
		defer func() { <-at.inFlight }()
	default:
		s.log.Warn("too many DNS queries are waiting for resolvers", "client", at.Asker, "limit", maxInFlight)
		return failure(r, dns.RcodeServerFailure)
	}
	list, q := at.Upstreams, r.Question[0]
	via := transport{dial: at.dial, tcp: overTCP}
	if len(list) == 0 {
		list, via.dial = s.upstream.list(time.Now()), nil
	}
	var search []string
	if dns.CountLabel(q.Name) == 1 {
		if len(list) == 0 {
			return noSuchName(r)
		}
		// Searching is the client's job, but musl leaves it out if it has the option ndots:0.
		search = s.searchList(q, at.Asker)
	}
	failed := false
	for _, domain := range search {
		query := r.Copy()
		query.Question[0].Name = q.Name + dns.Fqdn(domain)
		if _, ok := dns.IsDomainName(query.Question[0].Name); !ok {
			continue
		}
		reply := s.askAny(ctx, list, query, via)
		if failed = failed || reply == nil; reply != nil && reply.Rcode == dns.RcodeSuccess {
			alias := &dns.CNAME{Hdr: s.header(q, dns.TypeCNAME), Target: query.Question[0].Name}
			reply.Question, reply.Answer = r.Question, append([]dns.RR{alias}, reply.Answer...)
			reply.AuthenticatedData = false // the alias is ours
			return reply
		}
	}
	// After a failure in a search domain, it is not known that the name does not exist.
	if reply := s.askAny(ctx, list, r, via); reply != nil && (!failed || len(reply.Answer) > 0) {
		return reply
	}
	return failure(r, dns.RcodeServerFailure)
}

// noSuchName returns the answer that a name does not exist.
func noSuchName(r *dns.Msg) *dns.Msg {
	reply := failure(r, dns.RcodeNameError)
	reply.Ns = []dns.RR{soa(r.Question[0].Name)}
	return reply
}

// askAny returns the first answer of any resolver, or nil. It asks them in order, the next
// one when one has failed or after upstreamTimeout, and keeps waiting for the slow ones.
func (s *Server) askAny(ctx context.Context, list []netip.AddrPort, r *dns.Msg, via transport) *dns.Msg {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	replies := make(chan *dns.Msg, len(list))
	for pending := 0; (pending > 0 || len(list) > 0) && ctx.Err() == nil; {
		if len(list) > 0 {
			resolver, query := list[0], r.Copy()
			list, pending = list[1:], pending+1
			go func() {
				reply, err := via.exchange(ctx, resolver, query)
				if err != nil {
					s.log.Debug("DNS resolver did not answer", "resolver", resolver, "name", query.Question[0].Name, "err", err)
				}
				replies <- reply
			}()
		}
		select {
		case reply := <-replies:
			if pending--; reply != nil {
				reply.Id = r.Id
				return reply
			}
		case <-time.After(upstreamTimeout):
		case <-ctx.Done():
		}
	}
	return nil
}

// transport is how resolvers are reached.
type transport struct {
	dial DialFunc // nil: from the host
	tcp  bool
}

// exchange asks one resolver. A new ID and port for each attempt protect against forged answers.
func (t transport) exchange(ctx context.Context, resolver netip.AddrPort, query *dns.Msg) (*dns.Msg, error) {
	client := &dns.Client{Net: "udp", Timeout: answerTimeout}
	if t.tcp {
		client.Net = "tcp"
	}
	if t.dial == nil {
		t.dial = new(net.Dialer).DialContext
	}
	conn, err := t.dial(ctx, client.Net, resolver.String())
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	query.Id = dns.Id()
	reply, _, err := client.ExchangeWithConnContext(ctx, query, &dns.Conn{Conn: conn})
	switch {
	case err != nil:
		return nil, err
	case !sameQuestion(reply, query):
		return nil, errors.New("answer to another question")
	case reply.Rcode == dns.RcodeServerFailure || reply.Rcode == dns.RcodeRefused:
		return nil, fmt.Errorf("answer %s", dns.RcodeToString[reply.Rcode])
	}
	return reply, nil
}

func sameQuestion(reply, r *dns.Msg) bool {
	return reply.Response && len(reply.Question) == 1 && strings.EqualFold(reply.Question[0].Name, r.Question[0].Name) &&
		reply.Question[0].Qtype == r.Question[0].Qtype && reply.Question[0].Qclass == r.Question[0].Qclass
}
