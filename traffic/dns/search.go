// SPDX-License-Identifier: BSD-2-Clause

package dns

import (
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/miekg/dns"

	"satld/internal/host/resolvconf"
)

// searchList returns the domains in which an asker looks for the answer to a question.
func (s *Server) searchList(q dns.Question, asker netip.Addr) []string {
	if q.Qtype != dns.TypeA && q.Qtype != dns.TypeAAAA {
		return nil
	}
	search := s.names.Search(asker)
	if len(search) == 0 && s.upstream.fixed == nil {
		search = s.upstream.current(time.Now()).Search
	}
	return resolvconf.Domains(search)
}

// followUpTime is how soon after an empty answer a query counts as the same lookup.
const followUpTime = time.Second

// followUps holds the queries that clients are about to send. After an empty answer for a
// service, glibc and Go try its name in each search domain, where they might find an outside
// host. These queries get an empty answer too.
type followUps struct {
	mu     sync.Mutex
	until  map[followUp]time.Time
	pruned time.Time
}

type followUp struct {
	asker netip.Addr
	name  string // canonical
	qtype uint16
}

// expect records that an asker has got an empty answer to a question.
func (f *followUps) expect(asker netip.Addr, q dns.Question, search []string, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if now.Sub(f.pruned) > followUpTime {
		f.pruned = now
		maps.DeleteFunc(f.until, func(_ followUp, until time.Time) bool { return now.After(until) })
	}
	for _, domain := range search {
		f.until[followUp{asker, dns.CanonicalName(q.Name + domain), q.Qtype}] = now.Add(followUpTime)
	}
}

// expected reports whether a question continues a lookup that got an empty answer.
func (f *followUps) expected(asker netip.Addr, q dns.Question, now time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return now.Before(f.until[followUp{asker, dns.CanonicalName(q.Name), q.Qtype}])
}
