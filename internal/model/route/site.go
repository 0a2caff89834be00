// SPDX-License-Identifier: BSD-2-Clause

package route

import "net/netip"

// The types of this file pass between nodes, and from a daemon to the gateway of another release. So their names
// and numbers never change.

// Site is a service with routes.
type Site struct {
	Routes  []Route
	Stopped bool `json:",omitempty"` // it wants no tasks
}

// Directory is what the cluster tells each node about routes. It never changes.
type Directory struct {
	Sites        map[string]Site   // by the ID of the service
	Certificates map[string]uint64 // the version for each host
}

// Certificate is what a gateway needs to serve a host over HTTPS.
type Certificate struct {
	Version uint64
	// PEM has the chain and the key. It is empty until the first attempt to get them has ended.
	PEM []byte `json:",omitempty"`
	// Thumbprint is that of the cluster's ACME account, if the host's challenges are to be answered.
	Thumbprint string `json:",omitempty"`
}

// Pool has the tasks of a site, as condition.Pick has sorted them on one node.
type Pool struct {
	Endpoints []Endpoint `json:",omitempty"`
	// Down means that no task serves and none is on its way, so that requests would wait in vain.
	Down bool `json:",omitempty"`
}

// Endpoint is a task at the port of its routes.
type Endpoint struct {
	ContainerID string
	Addr        netip.AddrPort
	State       State `json:",omitempty"`
}

// State is what becomes of the requests of an endpoint.
type State int

// The states.
const (
	Serving  State = iota // it gets new requests
	Draining              // it finishes those that it has
	Failing               // those that may be repeated go to other tasks
	Lost                  // likewise, and no packet reaches it, so the others fail
)
