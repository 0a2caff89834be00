// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"net/netip"
	"strings"
)

// Hostname is the host name that a task has from its service's spec.
type Hostname struct {
	Name string // in lower case
	// External is set if the name may belong to something outside the cluster: a domain, or the task's machine.
	External bool `json:",omitzero"`
}

// LookupExternal implements dns.Names. It resolves the host names that Lookup leaves to other servers.
func (t *Table) LookupExternal(asker netip.Addr, name string) (addrs []netip.Addr, known bool) {
	return t.lookup(query{asker: t.askerAt(asker), scope: t.scopeOf(asker), name: name, external: true})
}

// hasHostname reports whether a query refers to the task by its host name.
func (r *record) hasHostname(q query) bool {
	if r.Hostname.Name == "" || r.Hostname.Name != q.name {
		return false
	}
	if !r.Hostname.External || q.external {
		return true
	}
	// Replicas that are named after their machines mean each other.
	return q.fromService(r) && q.asker.Hostname.Name != q.name
}

// shortName returns the name that the task's service has within its stack or Compose project, in lower case.
func (r *record) shortName() string {
	return strings.ToLower(strings.TrimPrefix(r.ServiceName, r.App+"_"))
}
