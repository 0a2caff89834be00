// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"satld/network"
)

// Endpoint is a container's membership in a network. It lasts until the container is
// disconnected or removed; while it runs, network.Attachment has its interface.
type Endpoint struct {
	NetworkID  string
	Aliases    []string          `json:",omitempty"` // names in this network besides the container's own
	Links      []string          `json:",omitempty"` // CONTAINER:ALIAS, names that only this container can resolve
	Wanted     netip.Addr        `json:",omitzero"`  // the address that the user chose, or invalid
	Wanted6    netip.Addr        `json:",omitzero"`  // the IPv6 address that the user chose, or invalid
	Addr       netip.Addr        `json:",omitzero"`  // the address that the cluster assigned in an overlay network, or invalid
	MAC        string            `json:",omitempty"` // the address that the user chose, or ""
	LinkLocal  []string          `json:",omitempty"` // further addresses in 169.254.0.0/16
	Priority   int               `json:",omitempty"` // for the default route: the highest one has it
	DriverOpts map[string]string `json:",omitempty"`
	Ingress    bool              `json:",omitempty"` // for published traffic from other nodes; names do not resolve in it
}

// Places returns the networks that the container joins, and its addresses there.
func (r Record) Places() []network.Place {
	places := make([]network.Place, 0, len(r.Endpoints))
	for _, e := range r.Endpoints {
		if e.NetworkID != network.NoneID {
			places = append(places, network.Place{
				NetworkID: e.NetworkID, Addr: cmp.Or(e.Addr, e.Wanted), Addr6: e.Wanted6, MAC: e.MAC,
				LinkLocal: strings.Join(e.LinkLocal, " "), Priority: e.Priority, Owner: r.Owner(),
			})
		}
	}
	return places
}

// Owner returns for whom the container's addresses are kept after its end.
func (r Record) Owner() network.Owner {
	if r.OneOff {
		return network.Owner{} // it has no successor
	}
	if r.TaskID != "" {
		return network.Owner{ServiceID: r.ServiceID, Slot: network.SlotOf(r.Slot, r.NodeID)}
	}
	return network.Owner{ContainerID: r.ID, Container: r.Name}
}

// Endpoint returns the container's endpoint in a network, or a zero one.
func (r Record) Endpoint(networkID string) (e Endpoint, ok bool) {
	if i := slices.IndexFunc(r.Endpoints, func(e Endpoint) bool { return e.NetworkID == networkID }); i >= 0 {
		return r.Endpoints[i], true
	}
	return Endpoint{}, false
}

// AliasesIn returns the additional names of the container in a network. A host name that the
// user gave to a container of `run` is one of them, as in Docker.
func (r Record) AliasesIn(e Endpoint) []string {
	if r.TaskID != "" || e.NetworkID == network.DefaultID || r.Config.Hostname == "" {
		return e.Aliases
	}
	return append(slices.Clip(e.Aliases), r.Config.Hostname)
}

// SplitLink splits a link CONTAINER:ALIAS. Without an alias it is the container's name.
func SplitLink(link string) (name, alias string) {
	name, alias, found := strings.Cut(strings.TrimPrefix(link, "/"), ":")
	if !found {
		alias = name
	}
	return name, alias[strings.LastIndexByte(alias, '/')+1:]
}

// Links returns the names of other containers by the aliases that only this one can resolve.
func (r Record) Links() map[string]string {
	all := slices.Clone(r.HostConfig.Links)
	for _, e := range r.Endpoints {
		all = append(all, e.Links...)
	}
	if len(all) == 0 {
		return nil
	}
	out := make(map[string]string, len(all))
	for _, l := range all {
		name, alias := SplitLink(l)
		out[alias] = name
	}
	return out
}

// Leave removes the container's endpoint in a network.
func (r *Record) Leave(networkID string) {
	r.Endpoints = slices.DeleteFunc(slices.Clone(r.Endpoints), func(e Endpoint) bool { return e.NetworkID == networkID })
}
