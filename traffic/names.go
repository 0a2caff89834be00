// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"satld/internal/condition"
	"satld/internal/loop"
)

// tasksPrefix starts the names that list the tasks of a service, as in Docker.
const tasksPrefix = "tasks."

// canaryPrefix starts the names that list the canaries of a service.
const canaryPrefix = "canary."

// shortID is the length of a container ID as it is used in names.
const shortID = 12

// Lookup implements dns.Names. These names exist:
//
//	SERVICE, an alias         the service's endpoints, or its virtual IP
//	tasks.SERVICE or .ALIAS   the same backends; with NotReadyNames also those that are starting
//	canary.SERVICE or .ALIAS  its canaries that serve or are fit to; the name exists only while it has any
//	CONTAINER, SERVICE.SLOT,
//	the ID of its replica,
//	12 characters of its ID   that container while its process runs
//	any of these.NETWORK      the same, in that network only
//
// The first network that has the name answers (see scope), even if the name has no
// address there at the moment. If a name is ambiguous in a network, the asker's own
// application has precedence, then a service before an alias and an alias before a
// container. An asker that is no backend, such as the host, sees all networks at once.
//
// While a service has no endpoint, its name leads each of its tasks to itself, so that a probe can use the name.
func (t *Table) Lookup(asker netip.Addr, name string) (addrs []netip.Addr, known bool) {
	name = strings.ToLower(strings.TrimSuffix(name, "."))
	name = t.linked(asker, name)
	for name, in := range t.readings(asker, name) {
		if addrs, known = t.lookup(asker, in, name); known {
			return addrs, true
		}
	}
	return nil, false
}

// Await implements dns.Names.
func (t *Table) Await(ctx context.Context, asker netip.Addr, name string) (settled bool) {
	if t.NamesComplete() {
		return true
	}
	ofService := false
	for name := range t.readings(asker, strings.TrimSuffix(name, ".")) {
		prefix := name[:strings.LastIndexByte(name, '.')+1]
		ofService = ofService || prefix == "" || prefix == tasksPrefix || prefix == canaryPrefix
	}
	return !ofService || loop.Wait(ctx, t.namesComplete, -1)
}

// Search implements dns.Searcher.
func (t *Table) Search(asker netip.Addr) []string {
	for _, r := range t.at(asker) {
		if !r.Remote && r.choice.Alive() && r.has(asker) { // only local ones ask, and have a search list
			return r.Search
		}
	}
	return nil
}

// at returns the backends that have an address.
func (t *Table) at(addr netip.Addr) []*record {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.catalogue.byAddr[addr])
}

// ServiceAt returns the name of the service whose task has the address, or "". used is also true for a virtual
// address, and for that of a container without a service.
func (t *Table) ServiceAt(addr netip.Addr) (name string, used bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if records := t.catalogue.byAddr[addr]; len(records) > 0 {
		return records[0].ServiceName, true
	}
	return "", slices.Contains(t.virtual, addr)
}

// HasAddr reports whether a task of the service with that ID has the address.
func (t *Table) HasAddr(serviceID string, addr netip.Addr) bool {
	return slices.ContainsFunc(t.at(addr), func(r *record) bool { return r.ServiceID == serviceID })
}

// named returns the backends that a name may refer to.
func (t *Table) named(s scope, name string) []*record {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.catalogue.named(s, name)
}

// lookup resolves a name in the networks of a scope.
func (t *Table) lookup(asker netip.Addr, s scope, name string) (addrs []netip.Addr, known bool) {
	records := t.named(s, name)
	best, served := unknown, false
	var own []netip.Addr                   // the asker's, if the name is that of its service
	vips := make(map[[2]string]netip.Addr) // by service and network
	vipOf := func(r *record, e Endpoint, kind match) netip.Addr {
		if !kind.wholeService() {
			return netip.Addr{}
		}
		at := [2]string{r.ServiceID, e.NetworkID}
		if _, asked := vips[at]; !asked {
			vips[at] = t.namedVIP(r.ServiceID, e.NetworkID)
		}
		return vips[at]
	}
	consider := func(r *record) {
		for _, e := range r.Endpoints {
			rank, visible := s.rank(e.NetworkID)
			if e.Nameless || !visible {
				continue
			}
			kind := r.match(e, name)
			if kind == noMatch {
				continue
			}
			p := precedence{network: rank, foreign: s.app != "" && s.app != r.App, kind: kind}
			order := p.compare(best)
			if order > 0 {
				continue
			}
			if order < 0 {
				best, served = p, false
				addrs, own = nil, nil
			}
			listed := r.listed(e, kind)
			served = served || listed
			if kind.wholeService() && r.choice.Alive() && r.has(asker) {
				own = e.appendAddrs(own)
			}
			if vip := vipOf(r, e, kind); vip.IsValid() {
				addrs = append(addrs, vip)
			} else if listed {
				addrs = e.appendAddrs(addrs)
			}
		}
	}
	for _, r := range records {
		consider(r)
	}
	if t.cfg.Known != nil && best.compare(precedence{kind: byAlias}) > 0 {
		// A service keeps its names while it has no tasks.
		for _, b := range t.cfg.Known(strings.TrimPrefix(name, tasksPrefix)) {
			consider(&record{b, absent})
		}
	}
	if !served && own != nil {
		addrs = own
	}
	slices.SortFunc(addrs, netip.Addr.Compare)
	return slices.Compact(addrs), best != unknown
}

func (e Endpoint) appendAddrs(addrs []netip.Addr) []netip.Addr {
	if e.Addr6.IsValid() {
		return append(addrs, e.Addr, e.Addr6)
	}
	return append(addrs, e.Addr)
}

// precedence orders the backends that a name can refer to. The smallest one counts.
type precedence struct {
	network int  // rank of the network
	foreign bool // of another application than the asker
	kind    match
}

// unknown is greater than the precedence of any backend.
var unknown = precedence{network: int(^uint(0) >> 1)}

func (p precedence) compare(q precedence) int {
	return cmp.Or(cmp.Compare(p.network, q.network), compareBool(p.foreign, q.foreign), cmp.Compare(p.kind, q.kind))
}

// match is how a name refers to a backend. Smaller values have precedence.
type match int

const (
	noMatch match = iota
	byService
	byTasks
	byAlias
	byTasksAlias
	byContainer
	byCanary
	byCanaryAlias
)

func (m match) wholeService() bool { return m == byService || m == byAlias }

func (r *record) match(e Endpoint, name string) match {
	service := strings.ToLower(r.ServiceName)
	ofTasks, isTasks := strings.CutPrefix(name, tasksPrefix)
	isTasks = isTasks && service != ""
	ofCanary, isCanary := strings.CutPrefix(name, canaryPrefix)
	isCanary = isCanary && r.Canary
	isAlias := func(name string) bool {
		return slices.ContainsFunc(e.Aliases, func(a string) bool { return strings.EqualFold(a, name) })
	}
	switch {
	case service != "" && name == service:
		return byService
	case isTasks && ofTasks == service:
		return byTasks
	case isAlias(name):
		return byAlias
	case isTasks && isAlias(ofTasks): // a stack's service STACK_NAME has the alias NAME
		return byTasksAlias
	case strings.EqualFold(r.Name, name),
		r.Replica != "" && r.Replica == name,
		len(r.ContainerID) >= shortID && r.ContainerID[:shortID] == name,
		service != "" && r.Slot > 0 && !r.Standby && name == service+"."+strconv.FormatUint(r.Slot, 10):
		return byContainer
	case isCanary && ofCanary == service:
		return byCanary
	case isCanary && isAlias(ofCanary):
		return byCanaryAlias
	}
	return noMatch
}

// listed reports whether an answer has the backend's address.
func (r *record) listed(e Endpoint, kind match) bool {
	c := r.choice
	switch {
	case kind == byContainer:
		return c.Alive()
	case kind == byCanary || kind == byCanaryAlias:
		return c.Serves() || c.Reason == condition.ReasonStandby
	case r.Standby:
		return false
	case c.Reason == condition.ReasonStarting:
		listsTasks := kind == byTasks || kind == byTasksAlias
		return listsTasks && r.NotReadyNames
	}
	return c.In(e.pool())
}

func (r *record) has(addr netip.Addr) bool {
	return slices.ContainsFunc(r.Endpoints, func(e Endpoint) bool { return e.Addr == addr })
}

// Reverse implements dns.Names.
func (t *Table) Reverse(asker, addr netip.Addr) (name string, known bool) {
	s := t.withNetworks(t.scopeOf(asker))
	for _, r := range t.at(addr) {
		for _, e := range r.Endpoints {
			if e.Addr != addr && e.Addr6 != addr || !r.choice.Alive() {
				continue
			}
			i := slices.IndexFunc(s.networks, func(n Network) bool { return n.ID == e.NetworkID })
			if i >= 0 && s.networks[i].Name != "" {
				return r.Name + "." + s.networks[i].Name, true
			}
			if i >= 0 {
				return r.Name, true
			}
		}
	}
	return "", false
}

// linked returns the container that the asker has linked under a name (`run --link`), or else
// the name itself.
func (t *Table) linked(asker netip.Addr, name string) string {
	for _, r := range t.at(asker) {
		if len(r.Links) == 0 || !r.has(asker) {
			continue
		}
		for alias, container := range r.Links {
			if strings.EqualFold(alias, name) {
				return strings.ToLower(container)
			}
		}
	}
	return name
}
