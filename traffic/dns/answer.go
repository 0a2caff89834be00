// SPDX-License-Identifier: BSD-2-Clause

package dns

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// udpSize is the UDP payload size that we advertise: the largest one that is not
// fragmented (DNS flag day 2020).
const udpSize = 1232

// settleWait is how long a query for an unknown name waits until this node knows all
// services. After that the answer is SERVFAIL, and the client retries. It is less than
// the 5 s that clients wait for an answer.
const settleWait = 2 * time.Second

// answer answers a query within answerTimeout.
func (s *Server) answer(w dns.ResponseWriter, r *dns.Msg, at origin) {
	ctx, cancel := context.WithTimeout(context.Background(), answerTimeout)
	defer cancel()
	asker, overTCP := peer(w.RemoteAddr())
	at.Asker = cmp.Or(at.Asker, asker)
	how := "local"
	var reply *dns.Msg
	switch opt := r.IsEdns0(); {
	case r.Response:
		return // answering a response could loop
	case at.Subnet.IsValid() && !at.Subnet.Contains(asker) && !asker.IsLoopback():
		reply, how = failure(r, dns.RcodeRefused), "refused"
	case r.Opcode != dns.OpcodeQuery:
		reply, how = failure(r, dns.RcodeNotImplemented), "refused"
	case len(r.Question) != 1:
		reply, how = failure(r, dns.RcodeFormatError), "refused"
	case opt != nil && opt.Version() != 0:
		reply, how = failure(r, dns.RcodeBadVers), "refused"
	case r.Question[0].Qclass != dns.ClassINET:
		reply, how = failure(r, dns.RcodeRefused), "refused"
	case at.Detached:
		reply = noSuchName(r)
	default:
		if reply = s.local(r, at.Asker); reply == nil && at.Internal && len(at.Upstreams) == 0 {
			reply = noSuchName(r) // after SERVFAIL, musl would wait for its whole timeout
		} else if reply == nil {
			reply, how = s.forward(ctx, r, at, overTCP), "forwarded"
			shortenDenial(reply)
		}
		if own := s.fallBack(r, reply, at.Asker); own != nil {
			reply, how = own, "local"
		}
		if reply.Rcode == dns.RcodeServerFailure {
			how = "failed"
		}
	}
	s.queries.WithLabelValues(how).Inc()
	if how != "forwarded" {
		if opt := r.IsEdns0(); opt != nil {
			reply.SetEdns0(udpSize, opt.Do())
		}
	}
	fit(reply, r, overTCP)
	err := w.WriteMsg(reply)
	if err != nil && !errors.As(err, new(net.Error)) { // a resolver's answer can be readable, and yet not be writable
		err = w.WriteMsg(failure(r, dns.RcodeServerFailure))
	}
	if err != nil {
		s.log.Debug("cannot send DNS answer", "to", asker, "err", err)
	}
}

// fit truncates a reply to the size that the client accepts, and sets TC if that
// drops anything.
func fit(reply, r *dns.Msg, overTCP bool) {
	size := dns.MinMsgSize
	if opt := r.IsEdns0(); opt != nil {
		size = max(size, int(opt.UDPSize()))
	}
	if overTCP {
		size = dns.MaxMsgSize
	}
	reply.Compress = true
	reply.Truncate(size)
}

func peer(a net.Addr) (asker netip.Addr, tcp bool) {
	switch a := a.(type) {
	case *net.UDPAddr:
		return a.AddrPort().Addr().Unmap(), false
	case *net.TCPAddr:
		return a.AddrPort().Addr().Unmap(), true
	}
	return netip.Addr{}, false
}

// local answers a query for a name or an address of a container. It returns nil for
// all others.
func (s *Server) local(r *dns.Msg, asker netip.Addr) *dns.Msg {
	q := r.Question[0]
	name := strings.ToLower(strings.TrimSuffix(q.Name, "."))
	if name == "" {
		return nil
	}
	var answer []dns.RR
	if addr, ok := reverseAddr(name); ok {
		target, known := s.names.Reverse(asker, addr)
		if !known {
			return nil
		}
		// Containers and networks can have names that DNS cannot express.
		if _, valid := dns.IsDomainName(target); valid && q.Qtype == dns.TypePTR {
			answer = []dns.RR{&dns.PTR{Hdr: s.header(q, dns.TypePTR), Ptr: dns.Fqdn(target)}}
		}
	} else {
		addrs, known, settled := s.lookup(asker, name)
		if !settled {
			return failure(r, dns.RcodeServerFailure)
		}
		if !known && !s.followUps.expected(asker, q, time.Now()) {
			return nil
		}
		if answer = s.addresses(q, addrs); known && len(answer) == 0 {
			s.followUps.expect(asker, q, s.searchList(q, asker), time.Now())
		}
	}
	return authoritative(r, answer)
}

// authoritative returns the reply for a name that exists here, with or without records.
func authoritative(r *dns.Msg, answer []dns.RR) *dns.Msg {
	reply := new(dns.Msg).SetReply(r)
	reply.Authoritative, reply.RecursionAvailable = true, true
	reply.Answer = answer
	if len(answer) == 0 {
		reply.Ns = []dns.RR{soa(r.Question[0].Name)}
	}
	return reply
}

// lookup resolves a name. Just after the daemon's start, an unknown name may be that
// of a service that this node does not know yet. lookup then waits, and returns settled
// false if the wait was too short. The query must not be forwarded in that case, because
// the host's resolvers would answer that the name does not exist.
func (s *Server) lookup(asker netip.Addr, name string) (addrs []netip.Addr, known, settled bool) {
	if addrs, known = s.names.Lookup(asker, name); known {
		return addrs, true, true
	}
	ctx, cancel := context.WithTimeout(context.Background(), settleWait)
	defer cancel()
	if !s.names.Await(ctx, asker, name) {
		return nil, false, false
	}
	addrs, known = s.names.Lookup(asker, name)
	return addrs, known, true
}

// addresses returns A or AAAA records in random order, because most clients use the first one.
func (s *Server) addresses(q dns.Question, addrs []netip.Addr) (answer []dns.RR) {
	for _, a := range addrs {
		switch {
		case q.Qtype == dns.TypeA && a.Is4():
			answer = append(answer, &dns.A{Hdr: s.header(q, dns.TypeA), A: a.AsSlice()})
		case q.Qtype == dns.TypeAAAA && a.Is6():
			answer = append(answer, &dns.AAAA{Hdr: s.header(q, dns.TypeAAAA), AAAA: a.AsSlice()})
		}
	}
	rand.Shuffle(len(answer), func(i, j int) { answer[i], answer[j] = answer[j], answer[i] })
	return answer
}

func (s *Server) header(q dns.Question, rrtype uint16) dns.RR_Header {
	return dns.RR_Header{Name: q.Name, Rrtype: rrtype, Class: dns.ClassINET, Ttl: uint32(MaxTTL / time.Second)}
}

// soa returns the record that limits the caching of a negative answer to negativeTTL
// (RFC 2308, section 5).
func soa(name string) dns.RR {
	return &dns.SOA{
		Hdr: dns.RR_Header{Name: name, Rrtype: dns.TypeSOA, Class: dns.ClassINET, Ttl: negativeTTL},
		Ns:  "ns.satl.", Mbox: "hostmaster.satl.",
		Serial: 1, Refresh: negativeTTL, Retry: negativeTTL, Expire: negativeTTL, Minttl: negativeTTL,
	}
}

// reverseAddr parses a name such as 2.0.88.10.in-addr.arpa, or one in ip6.arpa with the 32 digits of
// an IPv6 address.
func reverseAddr(name string) (netip.Addr, bool) {
	if text, ok := strings.CutSuffix(name, ".ip6.arpa"); ok {
		digits := strings.Split(text, ".")
		slices.Reverse(digits)
		raw, err := hex.DecodeString(strings.Join(digits, ""))
		if err != nil || len(digits) != 32 || len(raw) != 16 {
			return netip.Addr{}, false
		}
		return netip.AddrFrom16([16]byte(raw)), true
	}
	text, ok := strings.CutSuffix(name, ".in-addr.arpa")
	if !ok {
		return netip.Addr{}, false
	}
	p := strings.Split(text, ".")
	if len(p) != 4 {
		return netip.Addr{}, false
	}
	a, err := netip.ParseAddr(p[3] + "." + p[2] + "." + p[1] + "." + p[0])
	return a, err == nil
}

func failure(r *dns.Msg, rcode int) *dns.Msg {
	reply := new(dns.Msg)
	reply.SetRcode(r, rcode)
	reply.RecursionAvailable = true
	return reply
}
