// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moby/swarmkit/v2/api"
	swarmid "github.com/moby/swarmkit/v2/identity"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/internal/clones"
	"satld/cluster/internal/failures"
	"satld/cluster/internal/peertraffic"
	"satld/cluster/internal/rpc"
	"satld/cluster/peers"
	"satld/internal/store/storepeek"
	"satld/internal/util/loop"
	"satld/network"
	"satld/network/wireguard"
	"satld/raft"
	"satld/swarmspec"
	"satld/traffic"
)

// Node is this machine as a node of a cluster. A new node is a cluster of its own.
type Node struct {
	leaderClient
	cfg      Config
	log      *slog.Logger
	listener *rpc.Listener
	listen   string // the address of listener, as it was given
	changes  chan change
	changing sync.Mutex // held during a join, init, leave or unlock
	unlock   [][]byte   // unlock keys that may be those of the next membership

	current   atomic.Pointer[membership] // never nil after Open
	closed    sync.Once
	announced sync.Once // the shutdown
}

// change modifies the state directory while no membership is open.
type change struct {
	apply func() error
	done  chan error
}

// Open opens the node in cfg.StateDir, or creates a new one there. The
// caller must then call Run or Close.
func Open(ctx context.Context, cfg Config) (*Node, error) {
	if cfg.Executor == nil || cfg.Traffic == nil || cfg.Health == nil || cfg.NodeAPI == nil || cfg.CopyImage == nil || cfg.StateDir == "" || cfg.ListenAddr == "" {
		return nil, errors.New("cluster: Executor, Traffic, Health, NodeAPI, CopyImage, StateDir and ListenAddr are required")
	}
	cfg.paths = new(peertraffic.PathMemory)
	cfg.reports = peers.NewReportSequence(swarmid.NewID())
	cfg.reports.Overlay = cfg.Overlay
	cfg.shutdown = make(chan struct{})
	if cfg.NodeHealth == (peers.Settings{}) {
		cfg.NodeHealth = peers.DefaultSettings()
	}
	if cfg.Sockets == nil {
		cfg.Sockets = rpc.HostSockets{}
	}
	if !cfg.OverlayPool.IsValid() {
		cfg.OverlayPool = network.DefaultOverlayPool
	}
	if cfg.KeyRotation == (wireguard.Rotation{}) {
		cfg.KeyRotation = wireguard.DefaultRotation
	}
	n := &Node{cfg: cfg, log: cmp.Or(cfg.Logger, slog.Default()), changes: make(chan change)}
	n.leaderClient = leaderClient{calls: func() *rpc.Router { return n.current.Load().calls }}
	if err := finishChange(cfg.StateDir); err != nil {
		return nil, err
	}
	record, err := openRecord(cfg.StateDir)
	if err != nil {
		return nil, err
	}
	n.listen = cmp.Or(record.get().Listen, cfg.ListenAddr)
	if n.listener, err = rpc.Listen(cfg.Sockets, n.listen); err != nil {
		return nil, fmt.Errorf("%w (--listen-addr, or listen_addr in satld.toml)", err)
	}
	if err := n.open(ctx, nil); err != nil {
		n.listener.Close()
		return nil, err
	}
	return n, nil
}

// open opens the next membership from the state directory. ended is why the last one has ended by itself, if it has:
// on a full disk, the directory does not say that.
func (n *Node) open(ctx context.Context, ended error) error {
	record, err := openRecord(n.cfg.StateDir)
	if err != nil {
		return err
	}
	saved := record.get()
	advertise, _, err := n.cfg.chooseAddr(ctx, saved, saved.settled(), n.listener.Addr())
	if err != nil {
		return err
	}
	var changed addressChanged
	if errors.As(ended, &changed) {
		advertise = changed.to
	}
	var clone clones.Error
	errors.As(ended, &clone)
	if last := n.current.Load(); last != nil && !last.locked {
		n.unlock = append(n.unlock, last.id.File.UnlockKey())
	}
	cfg := n.cfg
	cfg.vacated = changed.vacated
	cfg.roleChanged = errors.Is(ended, errRoleChanged)
	m, err := openMembership(withLogger(ctx, n.log), cfg, n.log, n.listener.Next(), advertise, clone.Original, n.unlock)
	if err != nil {
		return err
	}
	if n.unlock = nil; !m.locked {
		n.cfg.ForceNewCluster = false // it applies only once
	}
	if changed.to != "" {
		if at, overdue := n.Heard(); overdue {
			m.unheardSince = at
		}
	}
	n.current.Store(m)
	return nil
}

// reopens reports whether a membership that has ended with err has a successor.
func reopens(err error) bool {
	return err == nil || errors.Is(err, errRoleChanged) || errors.As(err, new(addressChanged)) || errors.As(err, new(clones.Error))
}

// Run runs the node until ctx is done or a part fails. Then it stops all parts,
// in reverse order, and closes the node. Tasks keep running.
func (n *Node) Run(ctx context.Context) error {
	defer n.Close()
	for ctx.Err() == nil {
		mctx, end := context.WithCancel(ctx)
		ended := make(chan error, 1)
		go func() { ended <- n.current.Load().run(mctx) }()
		var requested *change
		var err error
		select {
		case err = <-ended:
		case c := <-n.changes:
			requested = &c
			end()
			err = <-ended
		}
		end()
		if ctx.Err() != nil && reopens(err) {
			err = nil // the next daemon finds the same change
		}
		if ctx.Err() != nil || !reopens(err) {
			if requested != nil {
				requested.done <- errors.Join(err, ctx.Err())
			}
			return err
		}
		if requested != nil {
			err = nil // it is about the last cluster
			if err := requested.apply(); err != nil {
				n.log.Error("cannot change cluster", "err", err)
				requested.done <- err
				requested = nil
			}
		}
		err = n.open(ctx, err)
		if requested != nil {
			requested.done <- err
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// change ends the current membership, applies a change to the state directory and
// opens the next membership.
func (n *Node) change(ctx context.Context, apply func() error) error {
	c := change{apply: apply, done: make(chan error, 1)}
	select {
	case n.changes <- c:
		return <-c.done
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Close releases what Open acquired. Run calls it at its end.
func (n *Node) Close() error {
	var err error
	n.closed.Do(func() { err = errors.Join(n.current.Load().close(), n.listener.Close()) })
	return err
}

// NodeID returns this node's ID, which is random and stored.
func (n *Node) NodeID() string { return n.current.Load().id.NodeID() }

// Active reports whether this node is part of a cluster. After it has left one, it is not, until
// the next Join or Init. Then it has only a store of its own networks.
func (n *Node) Active() bool { return !n.current.Load().record.get().Inactive }

// ClusterID returns the cluster's ID, the same on all its nodes.
func (n *Node) ClusterID() string { return n.current.Load().id.ClusterID() }

// Manager reports whether this node is a manager.
func (n *Node) Manager() bool { return n.current.Load().manager() }

// Leader reports whether this node is the leader.
func (n *Node) Leader() bool {
	m := n.current.Load()
	return m.raft != nil && m.raft.Leads()
}

// LeaderID returns the ID of the leader as far as this manager knows, or "".
func (n *Node) LeaderID() string {
	m := n.current.Load()
	if m.raft == nil {
		return ""
	}
	id, _ := m.raft.Leader()
	return id
}

// Ended returns a channel that is closed when this node leaves its cluster, joins
// another one or changes its role or address. Store and Control must then be called again.
func (n *Node) Ended() <-chan struct{} { return n.current.Load().closed }

// Loaded waits until this node's store contains everything that the cluster's store had when
// this node was opened. Afterwards it can be read, with or without a leader.
func (n *Node) Loaded(ctx context.Context) error { return n.current.Load().ready.awaitLoaded(ctx) }

// Ready waits until a leader is known, so that the store can be written.
func (n *Node) Ready(ctx context.Context) error { return n.current.Load().ready.awaitLeader(ctx) }

// Store returns the replicated store, to read and watch. Write through Control,
// which forwards to the leader.
func (n *Node) Store() *store.MemoryStore { return n.current.Load().store }

// Control returns SwarmKit's control API (CreateService, UpdateService, ...). Its
// errors are gRPC statuses.
func (n *Node) Control() api.ControlClient { return api.NewControlClient(n.current.Load().conn) }

// Logs returns SwarmKit's log service: the output of tasks on any node.
func (n *Node) Logs() api.LogsClient { return api.NewLogsClient(n.current.Load().conn) }

// AdvertiseAddr returns the host:port at which other nodes reach this one.
func (n *Node) AdvertiseAddr() string { return n.current.Load().advertise }

// Managers returns the managers that this node knows, including itself if it is
// one.
func (n *Node) Managers() []api.Peer {
	m := n.current.Load()
	if m.quorum == nil {
		return m.record.managers()
	}
	return m.quorum.Managers()
}

// Verdict returns what this node knows about the health of a task on another node. It is ""
// for its own tasks and unknown ones.
func (n *Node) Verdict(taskID string) peers.Verdict {
	return n.current.Load().traffic.Observer.Verdict(taskID)
}

// PathWarnings describes the broken data paths between this node and others.
func (n *Node) PathWarnings() []string { return n.current.Load().traffic.Paths.Warnings() }

// AskHealth asks another node for the health of its tasks of a service, which is
// not in the store. out receives what Config.Health returns there. Only a manager
// may ask. The error is ErrNotFound if the node's address is unknown.
func (n *Node) AskHealth(ctx context.Context, nodeID, serviceID string, out any) error {
	m := n.current.Load()
	addr, err := m.addrOfNode(nodeID)
	if err != nil {
		return err
	}
	if err := m.conns.CallNode(ctx, nodeID, addr, rpc.CallGetHealth, serviceID, out); err != nil {
		return fmt.Errorf("ask node %s for the health of its tasks: %w", nodeID, err)
	}
	return nil
}

// FailureReports returns why tasks of a service's rollouts failed, ordered by the version of the
// service and then by time. For "" it returns those of all services.
func (n *Node) FailureReports(serviceID string) ([]FailureReport, error) {
	var out []FailureReport
	var err error
	n.Store().View(func(tx store.ReadTx) { out, err = failures.Of(tx, serviceID) })
	return out, err
}

// ServicesNamed returns the services with a name or alias, in any case, as backends that have
// only names and networks. A worker knows them from a manager.
func (n *Node) ServicesNamed(name string) (found []traffic.Backend) {
	m := n.current.Load()
	if m.raft == nil || !loop.Closed(m.ready.loaded) {
		return m.traffic.ServicesNamed(name)
	}
	m.store.View(func(tx store.ReadTx) {
		for s := range storepeek.EachService(tx) { // aliases have no index
			if swarmspec.HasName(&s.Spec, name) {
				found = append(found, swarmspec.ServiceNames(s, func(id string) *api.Network { return store.GetNetwork(tx, id) }))
			}
		}
	})
	return found
}

// RemoveNetwork removes a network. If it is in use the code is
// FailedPrecondition.
func (n *Node) RemoveNetwork(ctx context.Context, id string) error {
	_, err := n.Control().RemoveNetwork(ctx, &api.RemoveNetworkRequest{NetworkID: id})
	return err
}

// NodeClient returns an HTTP client for the API that another node serves to managers
// (Config.NodeAPI). The host in a request's URL is ignored. Only a manager can use it, except for
// the node itself. The error is ErrNotFound if the node's address is unknown.
func (n *Node) NodeClient(nodeID string) (*http.Client, error) {
	m := n.current.Load()
	if nodeID != m.id.NodeID() {
		if _, err := m.addrOfNode(nodeID); err != nil {
			return nil, err
		}
	}
	return m.http.Client(nodeID), nil
}

// ConfirmTraffic waits until the packet filters of the other reachable nodes hold the current
// state of this node's backends, or ctx is done. It needs no leader. See peers.Confirmer.
func (n *Node) ConfirmTraffic(ctx context.Context) error {
	m := n.current.Load()
	if m.locked || m.cloneOf != "" {
		return nil // it knows no other node
	}
	return m.traffic.Confirm(ctx)
}

// Status is what this node knows about its part in the cluster, for metrics.
type Status struct {
	Raft raft.Status // zero on a worker
	// CertificateExpires is when this node's certificate does. It is renewed long before that.
	CertificateExpires time.Time
}

// Status returns the current status.
func (n *Node) Status() (s Status) {
	m := n.current.Load()
	if m.raft != nil {
		s.Raft = m.raft.Status()
	}
	if own := m.id.Sec.ClientTLSCreds.Config().Certificates; len(own) > 0 {
		if cert, err := x509.ParseCertificate(own[0].Certificate[0]); err == nil { // it is in use, so it can be parsed
			s.CertificateExpires = cert.NotAfter
		}
	}
	return s
}
