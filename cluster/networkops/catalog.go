// SPDX-License-Identifier: BSD-2-Clause

package networkops

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	dockernet "github.com/docker/docker/api/types/network"
	"github.com/docker/docker/daemon/cluster/convert"
	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/access"
	"satld/cluster/objects"
	"satld/internal/model/refusal"
	"satld/internal/util/fault"
	"satld/network"
	"satld/swarmspec"
	"satld/traffic"
)

// PredefinedLabel marks predefined networks in the store, as in Docker's. The store gets an object for one when a service
// first refers to it (EnsureStored).
const PredefinedLabel = "com.docker.swarm.predefined"

// Docker's scopes of networks.
const (
	ScopeLocal = "local"
	ScopeSwarm = "swarm"
)

// Network describes a network to users.
type Network struct {
	dockernet.Inspect
	Predefined bool
	Alias      string // a second name
}

// IsHost reports whether this is the host's network.
func (n *Network) IsHost() bool { return n.ID == network.HostID }

// IsNone reports whether this is the network without interfaces.
func (n *Network) IsNone() bool { return n.ID == network.NoneID }

// named reports whether name is a name of the network.
func (n *Network) named(name string) bool { return n.Name == name || n.Alias != "" && n.Alias == name }

// inScope reports whether a network is visible in a scope. Predefined networks are
// visible in all, because services can refer to them.
func (n *Network) inScope(scope string) bool { return scope == "" || n.Predefined || n.Scope == scope }

// Catalog finds the networks that users see: the predefined ones and those
// in the store.
type Catalog struct {
	OwnName    string // the node's own network, "satl0"
	cluster    Cluster
	bridges    Bridges
	containers Containers
}

// All returns all networks: first the predefined ones, then those in the store, or on a worker those that it has joined.
func (c *Catalog) All() []*Network {
	infos := []*Network{c.defaultNetwork(), c.builtin(network.HostID, "host", "host"), c.builtin(network.NoneID, "none", "null")}
	all := objects.Networks(c.cluster)
	if !c.cluster.Manager() {
		all = c.joined()
	}
	slices.SortFunc(all, func(a, b *api.Network) int { return cmp.Compare(a.Spec.Annotations.Name, b.Spec.Annotations.Name) })
	for _, n := range all {
		if !IsPredefined(n) {
			infos = append(infos, c.stored(n))
		}
	}
	return infos
}

// defaultNetwork returns the node's own network, Docker's "bridge". Containers join
// it by default.
func (c *Catalog) defaultNetwork() *Network {
	n := c.builtin(network.DefaultID, dockernet.NetworkBridge, "bridge")
	n.Alias = c.OwnName
	n.Options = map[string]string{
		"com.docker.network.bridge.default_bridge":       "true",
		"com.docker.network.bridge.enable_ip_masquerade": "true",
		"com.docker.network.bridge.name":                 c.OwnName,
	}
	if own, _ := c.bridges.Get(n.ID); own.MTU != 0 || own.UplinkMTU != 0 {
		n.Options[swarmspec.MTUOption] = strconv.Itoa(cmp.Or(own.MTU, own.UplinkMTU))
	}
	c.fillIPAM(n)
	return n
}

func (c *Catalog) builtin(id, name, driver string) *Network {
	return &Network{Predefined: true, Inspect: dockernet.Inspect{
		ID: id, Name: name, Driver: driver, Scope: ScopeLocal, EnableIPv4: true, Created: c.clusterCreated(),
		IPAM:    dockernet.IPAM{Driver: "default", Config: []dockernet.IPAMConfig{}},
		Options: map[string]string{}, Labels: map[string]string{}, Containers: map[string]dockernet.EndpointResource{},
	}}
}

// stored renders a network that a user created.
func (c *Catalog) stored(n *api.Network) *Network {
	info := &Network{Inspect: convert.BasicNetworkFromGRPC(*n)}
	info.Driver, info.Scope = DriverOf(n), ScopeSwarm
	if info.Driver == "bridge" {
		info.Scope = ScopeLocal
	}
	info.IPAM.Driver = "default"
	info.Options = map[string]string{}
	if d := n.Spec.DriverConfig; d != nil {
		maps.Copy(info.Options, d.Options)
	}
	info.Containers = map[string]dockernet.EndpointResource{}
	if info.Labels == nil {
		info.Labels = map[string]string{}
	}
	c.fillIPAM(info)
	if chosen, _ := swarmspec.ChosenSubnets(n.Spec.IPAM); chosen != nil && len(info.IPAM.Config) > 0 {
		info.IPAM.Config[0].AuxAddress = chosen.Reserved // the allocator does not copy them
	}
	return info
}

// DriverOf returns the driver of a stored network.
func DriverOf(n *api.Network) string {
	if d := n.Spec.DriverConfig; d != nil && d.Name != "" {
		return d.Name
	}
	return "overlay"
}

// fillIPAM adds the network's subnet on this node.
func (c *Catalog) fillIPAM(info *Network) {
	if n, ok := c.bridges.Get(info.ID); ok && n.Subnet.IsValid() {
		info.IPAM.Config = shownIPAM(n, info.IPAM.Config)
	} else if info.IPAM.Config == nil {
		info.IPAM.Config = []dockernet.IPAMConfig{}
	}
}

// clusterCreated returns the creation time of the cluster, which is also that of the
// predefined networks.
func (c *Catalog) clusterCreated() (t time.Time) {
	c.cluster.Store().View(func(tx store.ReadTx) {
		if all, err := store.FindClusters(tx, store.ByName(store.DefaultClusterName)); err == nil && len(all) == 1 {
			t, _ = gogotypes.TimestampFromProto(all[0].Meta.CreatedAt) // zero if absent
		}
	})
	return t
}

// Find finds a network in a scope ("" is any) by ID, name or unique prefix of its
// ID.
func (c *Catalog) Find(term, scope string) (*Network, error) {
	if term == "" || term == dockernet.NetworkDefault {
		term = network.DefaultID
	}
	var prefixed []*Network
	var byName, outside *Network
	for _, n := range c.All() {
		switch {
		case !n.inScope(scope):
			if n.ID == term || n.named(term) {
				outside = n
			}
		case n.ID == term:
			return n, nil
		case byName == nil && n.named(term):
			byName = n
		case strings.HasPrefix(n.ID, term):
			prefixed = append(prefixed, n)
		}
	}
	switch {
	case byName != nil:
		return byName, nil
	case len(prefixed) == 1:
		return prefixed[0], nil
	case len(prefixed) > 1:
		return nil, fault.Invalid("network %s is ambiguous (%d matches found based on ID prefix)", term, len(prefixed))
	}
	if outside != nil && scope == ScopeSwarm {
		return nil, fault.NotFound("network %s not found: services need a network with driver overlay, not %s", term, outside.Driver)
	}
	return nil, refusal.Refusal{Kind: refusal.MissingNetwork, Value: term}.Mark(fault.NotFound("network %s not found", term))
}

// Names returns a function that maps network IDs to names. It knows this node's
// bridges and the networks in the store, and returns other IDs unchanged.
func (c *Catalog) Names() func(id string) string {
	// The API calls the node's own network "bridge", as Docker does.
	known := map[string]string{network.DefaultID: dockernet.NetworkBridge, network.NoneID: dockernet.NetworkNone}
	return func(id string) string {
		if name, ok := known[id]; ok {
			return name
		}
		name := id
		if n, ok := c.bridges.Get(id); ok && n.Name != "" {
			name = n.Name
		} else if n := objects.Network(c.cluster, id); n != nil && n.Spec.Annotations.Name != "" {
			name = n.Spec.Annotations.Name
		}
		known[id] = name
		return name
	}
}

// IsPredefined reports whether n only represents a predefined network in the store.
func IsPredefined(n *api.Network) bool {
	return n.Spec.Annotations.Labels[PredefinedLabel] == "true"
}

// Joiner finds the networks of containers and creates their bridges.
type Joiner struct {
	*Catalog
	Gate access.Gate
}

// Joinable is a network that a container can join.
type Joinable struct {
	network.Network
	Host bool // the host's own
	// Fixed allows containers to choose their addresses, because the user chose the subnet.
	Fixed bool
}

// Join finds a network by name, ID or unique prefix of its ID, and creates its bridge
// if it is missing.
func (j Joiner) Join(ctx context.Context, name string) (Joinable, error) {
	switch name {
	case dockernet.NetworkBridge, dockernet.NetworkDefault, j.OwnName, network.DefaultID:
		return Joinable{Network: network.Network{ID: network.DefaultID, Name: j.OwnName}}, nil
	case dockernet.NetworkNone, network.NoneID:
		return Joinable{Network: network.Network{ID: network.NoneID, Name: dockernet.NetworkNone}}, nil
	case dockernet.NetworkHost, network.HostID:
		return Joinable{Network: network.Network{ID: network.HostID, Name: dockernet.NetworkHost}, Host: true}, nil
	}
	if err := j.Gate.Loaded(ctx); err != nil {
		return Joinable{}, err
	}
	return j.ensureBridge(ctx, name)
}

// ensureBridge finds a network that containers can join, and creates its bridge on this
// node.
func (j Joiner) ensureBridge(ctx context.Context, name string) (Joinable, error) {
	stored, err := findStoredNetwork(objects.Networks(j.cluster), name)
	if err != nil {
		return Joinable{}, err
	}
	if stored == nil {
		for _, n := range j.bridges.List() { // a worker has no store, but knows every overlay network
			if n.ClusterAssigns() && (n.Name == name || n.ID == name) {
				return Joinable{Network: n, Fixed: true}, nil
			}
		}
		return Joinable{}, fault.NotFound("network %s not found", name)
	}
	if DriverOf(stored) == "overlay" && !stored.Spec.Attachable {
		return Joinable{}, fault.Forbidden("could not attach to network %s: network %s not manually attachable", name, name)
	}
	chosen, _ := swarmspec.ChosenSubnets(stored.Spec.IPAM)
	fixed := chosen != nil && chosen.Subnet != ""
	if swarmspec.IsOverlay(stored) {
		// The node joins it once it gets an address there.
		n := network.Network{ID: stored.ID, Name: stored.Spec.Annotations.Name, Internal: stored.Spec.Internal, App: traffic.AppOf(stored.Spec.Annotations.Labels)}
		n.Subnet, n.VNI, _ = swarmspec.OverlayOf(stored)
		_, n.Subnet6 = swarmspec.SubnetsOf(stored.IPAM)
		return Joinable{n, false, fixed}, nil
	}
	spec, err := swarmspec.BridgeOf(stored)
	if err != nil {
		return Joinable{}, err
	}
	n, err := j.bridges.Ensure(ctx, spec)
	return Joinable{n, false, fixed}, err
}

// findStoredNetwork finds a network in the store by name, ID or unique prefix of its ID.
// It returns nil if there is none.
func findStoredNetwork(all []*api.Network, name string) (*api.Network, error) {
	var named *api.Network
	var byPrefix []*api.Network
	for _, n := range all {
		switch {
		case n.ID == name:
			return n, nil
		case n.Spec.Annotations.Name == name:
			named = n
		case strings.HasPrefix(n.ID, name):
			byPrefix = append(byPrefix, n)
		}
	}
	switch {
	case named != nil:
		return named, nil
	case len(byPrefix) == 0:
		return nil, nil
	case len(byPrefix) == 1:
		return byPrefix[0], nil
	}
	return nil, fault.Invalid("network %s is ambiguous (%d matches found based on ID prefix)", name, len(byPrefix))
}
