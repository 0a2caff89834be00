// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"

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

// place returns what package network needs for the endpoint's interface.
func (e Endpoint) place() network.Place {
	addr := e.Addr
	if !addr.IsValid() {
		addr = e.Wanted
	}
	return network.Place{NetworkID: e.NetworkID, Addr: addr, Addr6: e.Wanted6, MAC: e.MAC, LinkLocal: strings.Join(e.LinkLocal, " "), Priority: e.Priority}
}

// places returns the networks that the container joins, and its addresses there.
func (r Record) places() []network.Place {
	places := make([]network.Place, 0, len(r.Endpoints))
	for _, e := range r.Endpoints {
		if e.NetworkID != network.NoneID {
			place := e.place()
			place.Owner = r.owner()
			places = append(places, place)
		}
	}
	return places
}

// owner returns for whom the container's addresses are kept after its end.
func (r Record) owner() network.Owner {
	if r.TaskID != "" {
		return network.Owner{ServiceID: r.ServiceID, Slot: network.SlotOf(r.Slot, r.NodeID)}
	}
	return network.Owner{ContainerID: r.ID, Container: r.Name}
}

// endpoint returns the container's endpoint in a network, or a zero one.
func (r Record) endpoint(networkID string) (e Endpoint, ok bool) {
	if i := slices.IndexFunc(r.Endpoints, func(e Endpoint) bool { return e.NetworkID == networkID }); i >= 0 {
		return r.Endpoints[i], true
	}
	return Endpoint{}, false
}

// aliasesIn returns the additional names of the container in a network. A host name that the
// user gave to a container of `run` is one of them, as in Docker.
func (r Record) aliasesIn(e Endpoint) []string {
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

// links returns the names of other containers by the aliases that only this one can resolve.
func (r Record) links() map[string]string {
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

// separateNetworks are the fields that older records have instead of Endpoints.
type separateNetworks struct {
	NetworkIDs []string
	Aliases    map[string][]string
	Addrs      map[string]netip.Addr
	IngressID  string
}

func (s separateNetworks) endpoints() []Endpoint {
	var out []Endpoint
	for _, id := range s.NetworkIDs {
		out = append(out, Endpoint{NetworkID: id, Aliases: s.Aliases[id], Addr: s.Addrs[id], Ingress: id == s.IngressID})
	}
	return out
}

// defaultEndpoints returns the endpoints of a new container that names none.
func defaultEndpoints(mode container.NetworkMode) []Endpoint {
	switch {
	case mode.IsHost(), mode.IsContainer():
		return nil
	case mode.IsNone():
		return []Endpoint{{NetworkID: network.NoneID}}
	}
	return []Endpoint{{NetworkID: network.DefaultID}}
}
