// SPDX-License-Identifier: BSD-2-Clause

package dns

import (
	"net/netip"
	"strings"

	"github.com/miekg/dns"
)

// fallBack answers a query with Names.LookupExternal, unless the reply of other servers knows
// the name. It returns nil if that reply stands.
func (s *Server) fallBack(r, reply *dns.Msg, asker netip.Addr) *dns.Msg {
	if reply.Rcode == dns.RcodeSuccess {
		return nil
	}
	q := r.Question[0]
	addrs, known := s.names.LookupExternal(asker, strings.ToLower(strings.TrimSuffix(q.Name, ".")))
	if !known {
		return nil
	}
	return authoritative(r, s.addresses(q, addrs))
}

// shortenDenial limits the caching of a reply that a name outside all domains does not exist. The root
// zone allows a day, but a task may get that name at any moment.
func shortenDenial(reply *dns.Msg) {
	if reply.Rcode != dns.RcodeNameError {
		return
	}
	for _, record := range reply.Ns {
		if h := record.Header(); h.Rrtype == dns.TypeSOA && h.Name == "." {
			h.Ttl = min(h.Ttl, negativeTTL)
		}
	}
}
