// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/moby/swarmkit/v2/connectionbroker"
	swarmid "github.com/moby/swarmkit/v2/identity"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/remotes"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"satld/cluster/internal/clones"
	"satld/cluster/internal/guard"
	"satld/cluster/internal/keys"
	"satld/cluster/internal/peertraffic"
	"satld/cluster/internal/rpc"
	"satld/cluster/internal/volumestate"
	"satld/cluster/sitecerts"
	"satld/internal/store/storewatch"
	"satld/internal/util/loop"
	"satld/internal/util/release"
	"satld/raft"
	"satld/swarmspec"
)

// membership is this node's part in one cluster, in one role. It ends when the node leaves,
// joins another cluster or changes its role or address. Node then opens the next one from the state
// directory.
//
// It opens the parts of a node, connects them, and runs them. A worker has no raft, and an
// empty store.
type membership struct {
	cfg       Config
	log       *slog.Logger
	advertise string
	listener  net.Listener // for other nodes

	id     *keys.Identity
	record *recordFile
	store  *store.MemoryStore
	broker *connectionbroker.Broker // the agent's connections to managers
	conns  *rpc.Conns
	http   *rpc.HTTP
	clones *clones.Guard

	calls        *rpc.Router
	servers      *rpc.Servers
	conn         *grpc.ClientConn // to this node's own servers
	ready        *readiness
	managers     *knownManagers
	traffic      *peertraffic.Exchange
	cert         *certRenewer
	agent        *taskAgent
	volumes      *volumestate.Reporter
	volumeLeader *volumestate.Leader
	local        *localManager

	// These are nil on a worker.
	raft       *raft.Proposer
	streams    *rpc.Streams
	quorum     *rpc.Quorum
	joiner     *raftJoiner
	leadership *leadership

	keeper *keys.Keeper

	locked  bool   // this manager needs the unlock key; see openLocked
	cloneOf string // the address of the original, if this machine is a clone; see runClone
	// unheardSince is set if the node had no leader when its address changed, to when it last heard from one.
	unheardSince time.Time
	addressGone  atomic.Bool // the machine does not have the advertised address
	moved        time.Time   // when this membership began, if the last one had another address
	closing      sync.Once
	closed       chan struct{}
}

// openMembership opens the node that the state directory describes. With an empty directory,
// it creates a cluster that consists of this node. unlock are the unlock keys to try on a locked
// manager. cloneOf is set if this machine is known to be a clone.
func openMembership(ctx context.Context, cfg Config, log *slog.Logger, listener net.Listener, advertise, cloneOf string, unlock [][]byte) (_ *membership, err error) {
	m := &membership{cfg: cfg, log: log, advertise: advertise, cloneOf: cloneOf, listener: listener, closed: make(chan struct{})}
	defer func() {
		if err != nil {
			m.close()
		}
	}()
	state, err := readSavedState(cfg)
	if err != nil {
		return nil, err
	}
	dirs := dirsOf(cfg.StateDir)
	if state.lostStore {
		if err := keys.PreserveCertificates(dirs.certificates); err != nil {
			return nil, fmt.Errorf("preserve the certificates of the cluster whose store is missing: %w", err)
		}
	}
	m.record = state.record
	m.id, err = keys.OpenIdentity(ctx, dirs.certificates, !state.hasStore && !state.joined, cfg.CertValidity, unlock)
	if err == ErrLocked {
		return m, m.openLocked()
	}
	if err != nil {
		return nil, err
	}
	m.openConns()
	if m.cloneOf == "" {
		if m.cloneOf, err = m.findOriginal(ctx); err != nil {
			return nil, err
		}
	}
	if m.cloneOf != "" {
		return m, m.openIsolated()
	}
	if _, err := m.lookAtAddress(ctx, false, m.record.get().settled()); err != nil {
		return nil, err
	}
	// Earlier releases keep their assignments there. After a downgrade they must not find outdated ones.
	if err := os.RemoveAll(filepath.Join(cfg.StateDir, "worker")); err != nil {
		log.Warn("cannot remove the task database of an earlier release", "err", err)
	}
	if m.id.Manager() {
		if state.lostStore {
			log.Error("cluster store missing: starting a new cluster and stopping this node's tasks", "dir", dirs.raft,
				"remedy", "stop the daemon and restore the state directory from a copy; "+
					"or put back the store, and the directory certificates.CLUSTER as certificates")
		}
		err = m.openRaft(state)
	} else {
		// A store from an earlier role is out of date, and so are its keys.
		if err = os.RemoveAll(dirs.raft); err != nil {
			err = fmt.Errorf("remove the store of an earlier role: %w", err)
		} else {
			err = m.id.File.DropStoreKeys(m.id.File.StoreKeys())
		}
		m.store = store.NewMemoryStore(nil)
	}
	if err != nil {
		return nil, err
	}
	return m, m.connect(remotes.NewRemotes(m.record.managers()...), state.joined)
}

// openConns prepares the calls to other nodes.
func (m *membership) openConns() {
	m.conns = rpc.NewConns(m.id.Sec)
	m.conns.Suspended = m.mayBeClone
	m.clones = clones.NewGuard(m.id.NodeID(), clones.Instance{Run: m.cfg.reports.Boot(), Addr: m.advertise}, m.conns)
}

func (m *membership) nodeCaller() nodeCaller {
	return nodeCaller{self: m.id.NodeID(), instance: m.clones.Self(), conns: m.conns, store: m.store}
}

// openRaft opens a manager's store.
func (m *membership) openRaft(state savedState) (err error) {
	self := m.id.NodeID()
	saved, err := m.id.File.SavedStoreKeys()
	if err != nil {
		return err
	}
	m.streams = rpc.NewStreams(m.advertise, m.conns)
	m.raft, err = raft.Open(raft.Config{
		Dir: dirsOf(m.cfg.StateDir).raft, Keys: saved, ID: self, Addr: m.advertise, Stream: m.streams,
		Bootstrap: !state.joined, ForceNewCluster: m.cfg.ForceNewCluster && state.hasStore, Logger: m.log,
		SnapshotThreshold: m.cfg.compact, TrailingLogs: m.cfg.compact, ProposeTimeout: m.cfg.proposeTimeout,
		Forced: func(tx store.Tx) error { return demoteOthers(tx, self) },
	})
	if errors.Is(err, raft.ErrUnknownKey) {
		return fmt.Errorf("%w; the keys are in %s: restore both directories from the same copy", err, dirsOf(m.cfg.StateDir).certificates)
	}
	if err != nil {
		return err
	}
	m.store = m.raft.Store()
	m.quorum = rpc.NewQuorum(m.raft, self, m.conns)
	return nil
}

// connect creates and connects the parts of a node. joined means that the node has joined
// others.
func (m *membership) connect(managers remotes.Remotes, joined bool) (err error) {
	self, cfg, log := m.id.NodeID(), m.cfg, m.log
	applied := rpc.AppliedIndex{Raft: m.raft, Closed: m.closed}
	access := &rpc.Access{Sec: m.id.Sec, Store: m.store, Advertise: m.advertise}
	m.calls = &rpc.Router{Access: access, Conns: m.conns, Sockets: cfg.Sockets, Remotes: managers, Quorum: m.quorum, Handlers: make(map[string]rpc.Call)}
	m.managers = &knownManagers{self: self, advertise: m.advertise, record: m.record, remotes: managers, quorum: m.quorum, conns: m.conns, log: log}
	m.traffic = peertraffic.New(peertraffic.Config{
		Self: self, Host: cmp.Or(m.record.get().DataPath, hostOf(m.advertise)), Table: cfg.Traffic, Reports: cfg.reports, Settings: cfg.NodeHealth, Reach: cfg.Reach,
		Conns: m.conns, Sockets: cfg.Sockets, Remotes: managers, Managers: m.managers.otherAddrs, Store: m.store, Manager: m.raft != nil, Log: log,
		File: dirsOf(cfg.StateDir).routes, Tunnels: cfg.Tunnels, Senders: cfg.Senders, Memory: cfg.paths, Addr: m.advertise, Moved: !m.moved.IsZero(),
		Routes:   m.setRoutes,
		Promoted: cfg.roleChanged && m.raft != nil,
		Stale:    func() bool { leader, _ := m.raft.Leader(); return leader == "" || m.quorum.Behind() },
		Index:    func() uint64 { return m.raft.GetVersion().Index },
		CatchUp:  func(ctx context.Context) bool { return m.ready.catchUp(ctx) },
	})
	m.broker = connectionbroker.New(m.traffic.AnsweringManagers())
	m.ready = &readiness{self: self, raft: m.raft, calls: m.calls, applied: applied, loaded: make(chan struct{})}
	m.local = &localManager{broker: m.broker, log: log}
	m.cert = &certRenewer{TLSRenewer: ca.NewTLSRenewer(m.id.Sec, m.broker, m.id.Paths.RootCA), id: m.id, local: m.local, log: log}
	m.agent = &taskAgent{
		cfg: cfg, addr: m.advertise, dataPath: m.record.get().DataPath, id: m.id, broker: m.broker, cert: m.cert,
		traffic: m.traffic, managers: m.managers, clones: m.clones, log: log,
	}
	m.volumes = volumestate.NewReporter(cfg.Volumes, cfg.Executor, m.calls, swarmid.NewID(), log)
	m.volumeLeader = &volumestate.Leader{Store: m.store, Raft: m.raft, Nudge: m.nudgeVolumes}
	m.registerCalls()
	m.http = rpc.NewHTTP(self, m.conns, m.addrOfNode, cfg.NodeAPI, log)
	m.servers = rpc.NewServers(m.calls, m.streams, m.http, applied, log)
	if m.conn, err = m.servers.DialLocal(applied); err != nil {
		return err
	}
	m.local.conn = m.conn
	if m.raft != nil {
		m.connectManager(access, applied, joined)
	}
	return nil
}

// connectManager creates the parts that only a manager has.
func (m *membership) connectManager(access *rpc.Access, applied rpc.AppliedIndex, joined bool) {
	m.keeper = &keys.Keeper{ID: m.id, Store: m.store, Raft: m.raft, Renew: m.cert.Renew, Log: m.log}
	m.leadership = &leadership{
		id: m.id, quorum: m.quorum, store: m.store, stateDir: m.cfg.StateDir, pool: m.cfg.OverlayPool, certValidity: m.cfg.CertValidity, log: m.log,
		rotation: m.cfg.KeyRotation,
		nodes:    m.traffic,
		issuer:   sitecerts.Config{Store: m.store, Directory: m.cfg.ACMEDirectory, AwaitChallenges: m.awaitChallenges, Log: m.log},
		wanted:   m.record.get().Seed,
		services: guard.Register(m.servers, access, m.quorum, m.nodeCaller(), m.keeper.InUse, m.log),
		up:       make(chan struct{}),
	}
	m.calls.Handlers[rpc.CallDeployStack] = m.leadership.services.DeployStack
	m.calls.Handlers[rpc.CallRunDeploy] = m.leadership.services.RunDeploy
	m.ready.leaderUp, m.agent.leaderUp = m.leadership.up, m.leadership.up
	m.agent.loaded = m.ready.loaded
	m.joiner = &raftJoiner{
		self: m.id.NodeID(), advertise: m.advertise, raft: m.raft, conns: m.conns, managers: m.managers,
		calls: m.calls, applied: applied, cert: m.cert, clones: m.clones, log: m.log,
	}
	m.joiner.caughtUp.Store(!m.raft.Empty() || !joined)
	m.local.use(true)
}

// registerCalls registers the calls that this node answers.
func (m *membership) registerCalls() {
	calls := m.calls.Handlers
	leader := &leaderHandlers{
		self: m.id.NodeID(), store: m.store, raft: m.raft, pool: m.cfg.OverlayPool, copyImage: m.cfg.CopyImage,
		volumes: m.volumeLeader, sockets: m.cfg.Sockets, nodes: m.nodeCaller(), log: m.log,
	}
	leader.register(calls)
	m.traffic.Register(calls)
	m.clones.Register(calls)
	m.registerGatewayCalls(calls)
	calls[rpc.CallAnnounce] = rpc.Perform(rpc.ManagerOnly, m.receiveAnnouncement)
	calls[rpc.CallCheckJoiner] = rpc.Perform(rpc.AnyNode, m.checkJoiner)
	calls[rpc.CallCheckAddr] = rpc.Perform(rpc.ManagerOnly, func(ctx context.Context, _ string, in addrCheck) error {
		return checkReachable(ctx, m.cfg.Sockets, in.Addr)
	})
	calls[rpc.CallGetLeader] = rpc.Handle(rpc.ManagerOnly, func(context.Context, string, struct{}) (api.Peer, error) {
		if m.raft == nil {
			return api.Peer{}, rpc.ErrNotManager
		}
		id, addr := m.raft.Leader()
		return api.Peer{NodeID: id, Addr: addr}, nil
	})
	calls[rpc.CallGetRelease] = rpc.Handle(rpc.AnyNode, func(context.Context, string, struct{}) (string, error) {
		return release.Version, nil
	})
	calls[rpc.CallAskVolumes] = rpc.Perform(rpc.ManagerOnly, func(ctx context.Context, _ string, _ struct{}) error {
		return m.volumes.Report(ctx, true)
	})
	calls[rpc.CallGetHealth] = rpc.Handle(rpc.ManagerOnly, func(_ context.Context, _ string, serviceID string) (any, error) {
		return m.cfg.Health(serviceID), nil
	})
}

// run runs the membership until ctx is done or a part fails. Then it stops all
// parts, in reverse order, and closes itself. Tasks keep running. See reopens for the
// errors that are no failures.
func (m *membership) run(ctx context.Context) error {
	defer m.close()
	if m.locked {
		m.log.Warn("this manager is locked: run `docker swarm unlock`; its containers keep running")
		<-ctx.Done()
		return nil
	}
	if m.cloneOf != "" {
		m.runClone(ctx)
		return nil
	}
	base := withLogger(context.WithoutCancel(ctx), m.log)
	failed := make(chan error, 8)

	// Each group stops before the one that it depends on.
	stopServers := start(base, failed, func(ctx context.Context) error { return m.servers.Run(ctx, m.listener) })
	defer stopServers()
	if m.raft != nil {
		stopPublishing := start(base, failed, func(ctx context.Context) error { m.quorum.Publish(ctx); return nil })
		defer stopPublishing()
		stopRaft := start(base, failed, func(ctx context.Context) error { return m.raft.Run(ctx, m.leadership.run) })
		defer stopRaft()
	}
	stopAgent := start(base, failed, func(ctx context.Context) error {
		g, ctx := errgroup.WithContext(ctx)
		g.Go(func() error { return m.cert.run(ctx) })
		g.Go(func() error { m.agent.run(ctx); return nil })
		g.Go(func() error { return m.ready.load(ctx, m.deactivateUnused) })
		g.Go(func() error { return m.managers.run(ctx) })
		g.Go(func() error { return m.traffic.Run(ctx, m.ready.loaded) })
		g.Go(func() error { return m.volumes.Run(ctx) })
		g.Go(func() error { return m.watchAddress(ctx) })
		g.Go(func() error { return m.clones.Run(ctx) })
		if m.raft != nil {
			g.Go(func() error { return m.joiner.run(ctx) })
			g.Go(func() error { m.announce(ctx); return nil })
			g.Go(func() error { return m.tuneRaft(ctx) })
			g.Go(func() error { return paceCollector(ctx) })
			g.Go(func() error { return m.keeper.Run(ctx) })
			g.Go(func() error { return m.local.watch(ctx, m.ready) })
		}
		return g.Wait()
	})
	defer stopAgent()

	select {
	case <-ctx.Done():
		return nil
	case err := <-failed:
		return err
	}
}

// start runs f in the background and sends its error to failed. stop ends f and
// waits for it.
func start(base context.Context, failed chan<- error, f func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(base)
	done := loop.Go(func() {
		if err := f(ctx); err != nil && ctx.Err() == nil {
			failed <- err
		}
	})
	return func() {
		cancel()
		<-done
	}
}

// manager reports whether this node is a manager whose store is current enough to
// answer clients.
func (m *membership) manager() bool { return m.raft != nil && m.joiner.caughtUp.Load() }

// admitted reports whether the cluster has accepted this node after a join.
func (m *membership) admitted() bool {
	return m.agent.registered.Load() && (m.raft == nil || m.joiner.joined() && m.manager())
}

// close releases what openMembership has acquired, even if it failed.
func (m *membership) close() error {
	var err error
	m.closing.Do(func() {
		close(m.closed)
		if m.conn != nil {
			m.conn.Close()
		}
		if m.servers != nil {
			m.servers.Pipe.Close()
		}
		m.listener.Close()
		if m.raft != nil {
			err = errors.Join(err, m.raft.Close())
		}
		if m.streams != nil {
			m.streams.Close()
		}
		if m.http != nil {
			m.http.Close()
		}
		if m.conns != nil {
			m.conns.Close()
		}
		if m.id != nil {
			_ = m.id.Close()
		}
	})
	return err
}

// addrOfNode returns the address that a node advertises.
func (m *membership) addrOfNode(nodeID string) (string, error) {
	var addr string
	m.store.View(func(tx store.ReadTx) { addr = swarmspec.EngineLabel(store.GetNode(tx, nodeID), swarmspec.AddrLabel) })
	if addr == "" {
		return "", fmt.Errorf("find address of node %s: %w", nodeID, errdefs.ErrNotFound)
	}
	return addr, nil
}

// tuneRaft applies the raft settings of the cluster's spec to this manager until ctx is done:
// how often it makes a snapshot, and how many entries it keeps for slow followers.
func (m *membership) tuneRaft(ctx context.Context) error {
	if m.cfg.compact != 0 {
		return nil // a test has its own settings
	}
	var applied api.RaftConfig
	storewatch.Repeat(ctx, m.store, time.Minute, func() {
		var c *api.Cluster
		m.store.View(func(tx store.ReadTx) { c = store.GetCluster(tx, m.id.ClusterID()) })
		if c == nil || c.Spec.Raft == applied {
			return
		}
		applied = c.Spec.Raft
		if err := m.raft.Tune(applied.SnapshotInterval, applied.LogEntriesForSlowFollowers); err != nil {
			m.log.Warn("cannot apply raft settings", "err", err)
		}
	}, api.EventCreateCluster{}, api.EventUpdateCluster{})
	return nil
}
