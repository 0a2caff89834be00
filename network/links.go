// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"net/netip"

	"time"

	"satld/internal/host/bsdsys"
	"satld/internal/host/finding"
	"satld/internal/host/sockets"
)

// links changes the host's interfaces, on Linux or
// FreeBSD. All methods are idempotent and change only what has our mark.
type links interface {
	lan
	socketSource

	// boot returns an ID that changes with each start of the machine.
	boot(ctx context.Context) (string, error)
	// prepare configures the host to route for containers.
	prepare(ctx context.Context) error
	// findings checks the settings of the host that the traffic of the networks depends on. prepared says
	// that the default network's bridge exists.
	findings(ctx context.Context, nets []Network, prepared bool) []finding.Finding
	// used returns the prefixes of the host's addresses and routes, except for
	// those of our interfaces and catch-all routes.
	used(ctx context.Context) ([]usedPrefix, error)
	// owned lists everything with our mark, including namespaces.
	owned(ctx context.Context) ([]ownedLink, error)
	// exists reports whether an interface has the name, and whether it is ours.
	exists(ctx context.Context, name string) (exists, ours bool, err error)
	// ensureBridge creates or corrects a network's bridge and brings it up. It
	// returns ErrConflict if the bridge's name is not ours.
	ensureBridge(ctx context.Context, n Network) error
	// deleteLink deletes an interface if it exists and is ours.
	deleteLink(ctx context.Context, name string) error
	// attach creates what is missing of a container's namespace and links, and
	// returns the namespace's path.
	attach(ctx context.Context, containerID string, wires []wire) (netns string, err error)
	// detach removes the links and namespace of a container. If a dying jail
	// still holds a link after patience, it returns ErrUnavailable.
	detach(ctx context.Context, containerID string, wires []wire, patience time.Duration) error
	// unplug removes one link of a running container.
	unplug(ctx context.Context, containerID string, w wire) error
	// faults returns which bridges and containers' links are not as they were
	// created. wires is keyed by container ID.
	faults(ctx context.Context, nets []Network, wires map[string][]wire) ([]Fault, error)
	// join adds the container's existing links to their bridges and brings them
	// up.
	join(ctx context.Context, containerID string, wires []wire) error
	// tunnel connects a network from this node's address local to exactly these
	// peers. It creates no tunnel if there are none.
	tunnel(ctx context.Context, n Network, local netip.Addr, peers []Peer) error
	// vxlans returns the host's tunnels by name, also those of other programs. Only on FreeBSD do they have a Remote.
	vxlans(ctx context.Context) (map[string]bsdsys.VXLAN, error)
	// mtuOf returns the MTU of the interface with the address, or 0 if there is
	// none or it is a loopback.
	mtuOf(ctx context.Context, local netip.Addr) (int, error)
	// uplinkMTU returns the MTU of the route to the address outside, or 0 if there is none.
	uplinkMTU(ctx context.Context) (int, error)
	// resize sets the MTU of both ends of the container's existing links.
	resize(ctx context.Context, containerID string, wires []wire) error
	// answer makes the host answer on a network's bridge for exactly these sorted addresses.
	answer(ctx context.Context, n Network, addrs []netip.Addr) error
	// vacate disconnects the link of a container that has ended, if detach would take long.
	// Unless ended is set, it finds out whether the container has.
	vacate(ctx context.Context, containerID string, w wire, ended bool) (vacated bool, err error)
	// relay makes the host receive the frames from the tunnels of the overlay networks for exactly their
	// addresses. The host can still reach the containers that have these.
	relay(ctx context.Context, overlays []relayed) error
	// underlay returns the Underlay, which may not exist yet.
	underlay() Underlay
	// uplinks implements Manager.Uplinks.
	uplinks(ctx context.Context) ([]string, error)
	// stopOffload makes a tunnel compute its checksums, if it leaves them to the network card.
	stopOffload(name string) error
	// pinner returns nil if no entries need to be pinned.
	pinner() pinner

	// These look into the network stack of a container.
	sockets(ctx context.Context, containerID string) (sockets.Sample, error)
	drop(ctx context.Context, containerID string, conns []sockets.Conn) error
	ports(containerID string) (sockets.Ports, error)
	servers(ctx context.Context, containerID string, udp bool) ([]sockets.Server, error)
}

// wire is an attachment with what is needed to create its link.
type wire struct {
	Attachment
	Bridge   string // on a LAN, the parent
	Default  bool   // has the default route
	Default6 bool   // has that of IPv6
	MTU      int    // in bytes; 0 selects the system's default
	// Isolated links of a bridge cannot reach each other.
	Isolated bool
}

// ownedLink is an interface or namespace with our mark.
type ownedLink struct {
	Name string
	// Kind is "c" for a container's link or namespace, "n" for a network's
	// interface, "x" and its number for a tunnel on FreeBSD, relayKind, or "" for an
	// unfinished interface.
	Kind string
	ID   string // of the container or the network
}

// unfinished is an interface that is being created under a temporary name.
type unfinished struct {
	For string `json:"for"` // ID of its container or network
	As  string `json:"as"`  // its final name
}
