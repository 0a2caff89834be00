// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"log/slog"
	"net/http"
	"net/netip"
	"time"

	"satld/cluster/internal/agent"
	"satld/cluster/internal/failures"
	"satld/cluster/internal/peertraffic"
	"satld/cluster/internal/rpc"
	"satld/cluster/internal/volumestate"
	"satld/cluster/peers"
	"satld/internal/host/hostaddr"
	"satld/network/senders"
	"satld/network/wireguard"
)

// Config configures a Node. Executor, Traffic, Health, NodeAPI, CopyImage, StateDir and ListenAddr are required.
type Config struct {
	StateDir   string // the caller holds LockState on it
	ListenAddr string // host:port for other nodes; the system chooses a port in place of 0
	// AdvertiseAddr is where other nodes reach this one: an address or a network interface. A missing
	// port is that of ListenAddr, and if all is missing, so is the address. An address given at a join
	// or init takes precedence.
	AdvertiseAddr string
	// OwnAddress reports whether an address is on one of satld's own interfaces. The node never chooses such an address. It may be nil.
	OwnAddress func(netip.Addr) bool
	Hostname   string // for `node ls`; "" means the executor's
	Executor   Executor
	// Redescribe gets a value when the Executor's description has changed. Otherwise the managers learn it
	// within 20 s. It may be nil.
	Redescribe <-chan struct{}
	// Health returns what this node knows about the health of its tasks of a service, as a
	// value to encode as JSON. See Node.AskHealth.
	Health  func(serviceID string) any
	Volumes Volumes // nil: this node reports no volumes
	// NodeAPI serves the requests that managers send with Node.NodeClient.
	NodeAPI http.Handler
	// CopyImage copies an image to a node from another one that has it, on the leader.
	CopyImage func(ctx context.Context, nodeID, ref string) error
	// OverlayPool is the range for the subnets of overlay networks that request none, unless
	// the cluster has its own. It may contain the nodes' network pools, which are left out. The
	// default is DefaultOverlayPool.
	OverlayPool netip.Prefix
	// CertValidity is how long certificates of nodes are valid in a new cluster; 0 selects SwarmKit's
	// default.
	CertValidity time.Duration

	Traffic    Traffic
	NodeHealth peers.Settings // how this node observes the others
	// Overlay reports whether a network of this node is an overlay network. If it is nil, other nodes
	// do not learn the names of containers without a task.
	Overlay func(networkID string) bool
	// Reach is called with the overlay addresses on each other node, and the keys of all nodes, when they
	// change.
	Reach func(peers.Reach)
	// Tunnels sends the probes that check the data paths to other nodes. It may be nil.
	Tunnels peertraffic.Tunnels
	// Senders learns from which addresses the tunnel packets of other nodes come. It may be nil.
	Senders *senders.List
	// Gateway serves the routes of services on this node. It may be nil.
	Gateway Gateway
	// ACMEDirectory is the URL of the CA for public host names, or "" for none. The leader's setting counts.
	ACMEDirectory string
	// KeyRotation says when the keys of encrypted networks are replaced; zero selects
	// wireguard.DefaultRotation. The leader's setting counts.
	KeyRotation wireguard.Rotation
	Logger      *slog.Logger // nil means the default logger
	// ForceNewCluster makes this node the only one of a new cluster, with its present state.
	ForceNewCluster bool
	// StartInactive makes a node that starts inactive, unless its cluster was chosen by an operator or is in use.
	StartInactive bool
	// Sockets replaces those of this machine in a simulation, and Routes its addresses. Each may be nil.
	Sockets rpc.Sockets
	Routes  hostaddr.Routes

	reports        *peers.ReportSequence   // of this run of the daemon
	paths          *peertraffic.PathMemory // likewise
	vacated        string                  // see addressChanged
	roleChanged    bool                    // that has ended the last membership
	shutdown       chan struct{}           // closed by Node.AnnounceShutdown
	compact        uint64                  // log entries per snapshot, for tests; 0 is raft's default
	proposeTimeout time.Duration           // of a write, for tests; 0 is raft's default
}

// Executor runs a node's tasks and receives their secrets and configs.
type Executor interface {
	agent.Executor
	volumestate.Binds
}

// Traffic is this node's table of backends. *traffic.Table implements it.
type Traffic interface {
	peertraffic.Table
	// EngineLabels returns what the cluster should know about the published ports of this node.
	EngineLabels() map[string]string
	// PublishedOn returns the addresses that ports are published on.
	PublishedOn() map[netip.Addr]bool
}

// These types are part of the API of Node, and defined where they are used.
type (
	// FailureReport says why a task of a rollout failed.
	FailureReport = failures.Report
	// VolumeHold keeps tasks from using a volume.
	VolumeHold = volumestate.Hold
	// VolumeLocation says that a node has a volume.
	VolumeLocation = volumestate.Location
	// Volumes has the volumes of this node.
	Volumes = volumestate.Volumes
)
