// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	"satld/internal/util/loop"
)

// tasksPrefix starts the names that list the tasks of a service, as in Docker.
const tasksPrefix = "tasks."

// canaryPrefix starts the names that list the canaries of a service.
const canaryPrefix = "canary."

// shortID is the length of a container ID as it is used in names.
const shortID = 12

// Lookup implements dns.Names. These names exist:
//
//	SERVICE, an alias         the service's endpoints, or its virtual IP; see serviceAddrs
//	tasks.SERVICE or .ALIAS   the same backends; with NotReadyNames also those that are starting or unhealthy
//	canary.SERVICE or .ALIAS  its canaries that serve or are fit to; the name exists only while it has any
//	SERVICE.SLOT, ALIAS.SLOT,
//	STACK-SERVICE-SLOT,
//	a task's host name        that task while its process runs; of several, those that serve
//	CONTAINER,
//	the ID of its replica,
//	12 characters of its ID   that container while its process runs
//	any of these.NETWORK      the same, in that network only
//
// The first network that has the name answers (see scope), even if the name has no
// address there at the moment. If a name is ambiguous in a network, the asker's own
// application has precedence, then a service before an alias and an alias before a
// container. A host name or STACK-SERVICE-SLOT counts only if nothing else has that name.
// An asker that is no backend, such as the host, sees all networks at once.
func (t *Table) Lookup(asker netip.Addr, name string) (addrs []netip.Addr, known bool) {
	name = strings.ToLower(strings.TrimSuffix(name, "."))
	name = t.linked(asker, name)
	for name, in := range t.readings(asker, name) {
		if addrs, known = t.lookup(query{asker: t.askerAt(asker), scope: in, name: name}); known {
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
		name, _ = cutSlot(name)
		prefix := name[:strings.LastIndexByte(name, '.')+1]
		ofService = ofService || prefix == "" || prefix == tasksPrefix || prefix == canaryPrefix
	}
	return !ofService || loop.Wait(ctx, t.namesComplete, -1)
}

// Search implements dns.Names.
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

// askerAt returns the backend that asks from an address, or nil.
func (t *Table) askerAt(addr netip.Addr) *record {
	for _, r := range t.at(addr) {
		if r.choice.Alive() && r.has(addr) {
			return r
		}
	}
	return nil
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
