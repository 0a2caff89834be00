// SPDX-License-Identifier: BSD-2-Clause

package raft

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	hraft "github.com/hashicorp/raft"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/util/loop"
)

// These settings decide how fast a cluster notices the loss of its leader. They
// are hashicorp/raft's defaults, except for the lease. Its default of half a
// second is too short for slow answers, and no other node can lead before the
// heartbeat timeout anyway. A cluster of one node does not wait: see campaign.
const (
	heartbeat = time.Second // time without a heartbeat after which a follower starts an election
	election  = time.Second // length of one election
	lease     = time.Second // time without answers from a majority after which a leader steps down
)

// Defaults of Config.
const (
	// DefaultProposeTimeout is below the 30 s after which SwarmKit considers
	// its store blocked, and far above any commit on a healthy disk.
	DefaultProposeTimeout = 10 * time.Second
	// With a snapshot every 4096 entries, and 1024 entries kept for slow
	// followers, the log stays below 64 MiB at a few KiB an entry.
	DefaultSnapshotThreshold = 4096
	DefaultTrailingLogs      = 1024
	// DefaultSnapshotInterval is how often the threshold is checked.
	DefaultSnapshotInterval = time.Second

	// snapshotsKept is the number of snapshots on disk.
	snapshotsKept = 2
	// maxSnapshotAge is the time after which even a few changes are saved in a snapshot.
	// firstSnapshot is that time after a start.
	maxSnapshotAge = time.Hour
	firstSnapshot  = time.Minute
	// closeTimeout is the default of Config.CloseTimeout.
	closeTimeout   = time.Second
	addressTimeout = 5 * time.Second
)

// Config configures a Proposer. Zero values select the defaults above.
type Config struct {
	Dir  string // contains the log and snapshots/; created if missing
	ID   string // random and stored by the caller; not derived from an address or a name
	Addr string // host:port at which other members reach this one
	// Keys encrypt the log and the snapshots in Dir. The first one is for what is written. See
	// SetKeys.
	Keys []Key

	// Stream connects the nodes. A cluster of one node needs none.
	Stream hraft.StreamLayer
	// Bootstrap creates a cluster of this node alone if Dir is empty. Otherwise
	// the cluster in Dir must include this node.
	Bootstrap bool
	// ForceNewCluster makes this node the only member of a cluster with the
	// stored content. A damaged log is moved aside and replaced by the newest
	// snapshot. Forced, if set, then adapts the content to a cluster of this
	// node alone.
	ForceNewCluster bool
	Forced          func(store.Tx) error

	ProposeTimeout    time.Duration
	SnapshotThreshold uint64
	TrailingLogs      uint64
	SnapshotInterval  time.Duration
	// CloseTimeout bounds the wait of Close for hashicorp/raft, which first finishes a snapshot
	// that it is writing. After it, Close returns an error and leaves the log open and locked.
	CloseTimeout time.Duration
	Logger       *slog.Logger

	transport transport                 // for tests
	disk      func(diskStore) diskStore // for tests: replaces the disk
}

func (c *Config) defaults() {
	c.ProposeTimeout = cmp.Or(c.ProposeTimeout, DefaultProposeTimeout)
	c.SnapshotThreshold = cmp.Or(c.SnapshotThreshold, DefaultSnapshotThreshold)
	c.TrailingLogs = cmp.Or(c.TrailingLogs, DefaultTrailingLogs)
	c.SnapshotInterval = cmp.Or(c.SnapshotInterval, DefaultSnapshotInterval)
	c.CloseTimeout = cmp.Or(c.CloseTimeout, closeTimeout)
	c.Logger = cmp.Or(c.Logger, slog.Default())
}

// Proposer is this node's raft server, and the proposer of its store.
type Proposer struct {
	cfg         Config
	log         *slog.Logger
	fsm         *fsm
	store       *store.MemoryStore
	keys        *keyring
	db          *encryptedLog
	disk        *retryStore
	snaps       *encryptedSnapshots
	raft        *hraft.Raft
	leader      chan bool // changes of this node's leadership, in order
	transport   transport
	changed     chan struct{} // receives a value when the leader or the members change
	observer    *hraft.Observer
	observed    chan hraft.Observation
	timedOut    chan struct{} // a write timed out while this node leads
	closed      chan struct{}
	unreachable unreachableSet
	empty       bool
}

// Open opens or creates the state in cfg.Dir and starts raft. Writes
// are accepted only while Run runs. The caller must call Close.
func Open(cfg Config) (_ *Proposer, err error) {
	cfg.defaults()
	if cfg.ID == "" || cfg.Addr == "" || cfg.Dir == "" || len(cfg.Keys) == 0 {
		return nil, errors.New("raft: Dir, ID, Addr and Keys are required")
	}
	n := &Proposer{
		cfg:      cfg,
		log:      cfg.Logger,
		keys:     newKeyring(cfg.Keys),
		leader:   make(chan bool, 64),
		changed:  make(chan struct{}, 1),
		observed: make(chan hraft.Observation, 64),
		timedOut: make(chan struct{}, 1),
		closed:   make(chan struct{}),
	}
	n.fsm = newFSM(n.log)
	n.store = store.NewMemoryStore(n)
	n.fsm.store = n.store
	defer func() {
		if err != nil {
			_ = n.release()
		}
	}()
	if err := n.openStores(); err != nil {
		return nil, err
	}
	n.openTransport()
	if n.empty, err = n.isEmpty(); err != nil {
		return nil, err
	}
	if cfg.ForceNewCluster {
		if err := n.forceNewCluster(); err != nil {
			return nil, err
		}
	} else if cfg.Bootstrap {
		if err := n.bootstrap(); err != nil {
			return nil, err
		}
		n.empty = false
	}
	n.raft, err = n.newRaft()
	if err != nil {
		return nil, fmt.Errorf("start raft on %s: %w", cfg.Dir, err)
	}
	if err := n.checkMembership(); err != nil {
		return nil, err
	}
	n.observe()
	n.campaign()
	return n, nil
}

// campaign starts an election at once if this node is the only voter, because there is no
// leader whose heartbeat could be missing. If that fails, the election follows after the
// heartbeat timeout.
func (n *Proposer) campaign() {
	voters := slices.DeleteFunc(n.Members(), func(m Server) bool { return !m.Voter })
	if len(voters) != 1 || voters[0].ID != n.cfg.ID {
		return
	}
	req := &hraft.TimeoutNowRequest{RPCHeader: hraft.RPCHeader{ProtocolVersion: hraft.ProtocolVersionMax}}
	err := n.transport.TimeoutNow(hraft.ServerID(n.cfg.ID), n.transport.LocalAddr(), req, &hraft.TimeoutNowResponse{})
	if err != nil {
		n.log.Warn("cannot start election at once; it starts after the heartbeat timeout", "err", err)
	}
}

// newRaft calls hraft.NewRaft, and turns its panic on an unreadable configuration into an
// error.
func (n *Proposer) newRaft() (r *hraft.Raft, err error) {
	defer func() {
		if p := recover(); p != nil {
			r, err = nil, fmt.Errorf("%v", p)
		}
	}()
	return hraft.NewRaft(n.raftConfig(n.leader), n.fsm, pacedLog{n.logStore(), &n.fsm.busy}, n.disk, n.snaps, newOutageTransport(n.transport, n.disk.Hung, n.answered, n.closed))
}

func (n *Proposer) raftConfig(notify chan<- bool) *hraft.Config {
	c := hraft.DefaultConfig()
	c.LocalID = hraft.ServerID(n.cfg.ID)
	c.HeartbeatTimeout = heartbeat
	c.ElectionTimeout = election
	c.LeaderLeaseTimeout = lease
	c.SnapshotThreshold = n.cfg.SnapshotThreshold
	c.TrailingLogs = n.cfg.TrailingLogs
	c.SnapshotInterval = n.cfg.SnapshotInterval
	c.Logger = newLogger(n.log)
	c.NotifyCh = notify
	return c
}

// Tune changes after how many entries a snapshot is made, and how many entries before it are
// kept for slow followers. 0 means the default.
func (n *Proposer) Tune(snapshotThreshold, trailingLogs uint64) error {
	c := n.raft.ReloadableConfig()
	c.SnapshotThreshold = cmp.Or(snapshotThreshold, DefaultSnapshotThreshold)
	c.TrailingLogs = cmp.Or(trailingLogs, DefaultTrailingLogs)
	return n.raft.ReloadConfig(c)
}

// Tuned returns the settings that Tune changes.
func (n *Proposer) Tuned() (snapshotThreshold, trailingLogs uint64) {
	c := n.raft.ReloadableConfig()
	return c.SnapshotThreshold, c.TrailingLogs
}

// logStore returns the log with a cache of the newest entries, which raft reads back right
// after it has written them. It is small because an entry can have megabytes.
func (n *Proposer) logStore() hraft.LogStore {
	cache, _ := hraft.NewLogCache(16, n.disk) // only a capacity below 1 is an error
	return cache
}

// Store returns the replicated store.
func (n *Proposer) Store() *store.MemoryStore { return n.store }

// Close stops this node's raft server. All acknowledged writes are already on disk.
func (n *Proposer) Close() error {
	if loop.Closed(n.closed) {
		return nil
	}
	close(n.closed)
	n.fsm.accept(false)
	return n.release()
}

func (n *Proposer) release() error {
	var err error
	if n.disk != nil {
		n.disk.close()
	}
	if n.raft != nil {
		if n.observer != nil {
			n.raft.DeregisterObserver(n.observer)
		}
		ended := n.raft.Shutdown()
		// Shutdown waits for pending calls, and one to a lost member can take
		// seconds; closing the connections ends them.
		err = n.closeTransport()
		select {
		case e := <-outcome(ended):
			err = errors.Join(err, e)
		case <-time.After(n.cfg.CloseTimeout):
			// Leave the database open: it must not be closed under a
			// goroutine that still uses it.
			return errors.Join(err, fmt.Errorf("raft did not end within %v", n.cfg.CloseTimeout))
		}
	} else {
		err = n.closeTransport()
	}
	if n.db != nil {
		err = errors.Join(err, n.db.Close())
	}
	n.store.Close()
	return err
}

// closeTransport closes the connections to other members.
func (n *Proposer) closeTransport() error {
	if c, ok := n.transport.(hraft.WithClose); ok && n.cfg.transport == nil {
		return c.Close()
	}
	return nil
}
