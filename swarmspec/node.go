// SPDX-License-Identifier: BSD-2-Clause

package swarmspec

import (
	"cmp"
	"net"

	"github.com/moby/swarmkit/v2/api"
)

// Engine labels with which a node describes itself.
const (
	// AddrLabel has the host:port at which other nodes reach the node. SwarmKit knows only a
	// worker's host.
	AddrLabel = "satl.addr"
	// DataPathLabel has the node's address for the traffic of overlay networks, if it has one of
	// its own.
	DataPathLabel = "satl.data-path-addr"
	// PoolLabel has the node's own network pool, from which it takes the subnets of local
	// networks. The node refuses tasks in an overlay network that overlaps this pool.
	PoolLabel = "satl.network-pool"
	// FixedAddressesLabel is set by release 0.7.0 and later ones.
	FixedAddressesLabel = "satl.fixed-addresses"
	// DefaultsLabel is set by the releases that give each service a default policy.
	DefaultsLabel = "satl.defaults"
)

// ReadyLabel is the label that operators set to "false" to withdraw a task or a node from
// traffic. It is a label of the task itself, not of its spec, or of the node's spec. Traffic
// never fails open to what an operator has withdrawn.
const ReadyLabel = "satl.ready"

// Ready reports whether no operator has withdrawn the task or node from traffic.
func Ready(a api.Annotations) bool { return a.Labels[ReadyLabel] != "false" }

// EngineLabel returns an engine label of a node, or "" if it has not described itself yet.
func EngineLabel(node *api.Node, key string) string {
	if node == nil || node.Description == nil || node.Description.Engine == nil {
		return ""
	}
	return node.Description.Engine.Labels[key]
}

// DataPathOf returns a node's address for the traffic of overlay networks. ok is false if it has
// not described itself yet.
func DataPathOf(node *api.Node) (host string, ok bool) {
	host, _, err := net.SplitHostPort(EngineLabel(node, AddrLabel))
	return cmp.Or(EngineLabel(node, DataPathLabel), host), err == nil
}

// NodeName returns a node's hostname, or its ID if that is unknown.
func NodeName(node *api.Node) string {
	if node.Description == nil {
		return node.ID
	}
	return cmp.Or(node.Description.Hostname, node.ID)
}

// TooOld reports whether a node ran a release before 0.7.0 when it last described itself. Its EngineVersion cannot
// tell, because a build may put any text there.
func TooOld(node *api.Node) bool {
	return EngineLabel(node, AddrLabel) != "" && EngineLabel(node, FixedAddressesLabel) == ""
}

// DropsDefaults reports whether a node is a manager that would take a default policy from a service at its next deploy.
func DropsDefaults(node *api.Node) bool {
	return node.Spec.DesiredRole == api.NodeRoleManager && EngineLabel(node, AddrLabel) != "" && EngineLabel(node, DefaultsLabel) == ""
}
