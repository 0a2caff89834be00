// SPDX-License-Identifier: BSD-2-Clause

// Package peertraffic connects package peers to the store, to the calls between nodes and to this
// node's traffic table. The store says which tasks exist and where, and their nodes report which of
// them serve. For containers without a task, the store has the overlay addresses and the report has
// the names. A manager joins the two in its directory, so a node can name only the addresses of its
// own containers.
package peertraffic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/moby/swarmkit/v2/identity"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/remotes"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/rpc"
	"satld/cluster/peers"
	"satld/internal/model/condition"
	"satld/internal/model/route"
	"satld/internal/util/loop"
	"satld/network/senders"
	"satld/swarmspec"
	"satld/traffic"
)

// Table is this node's table of backends. *traffic.Table implements it.
type Table interface {
	// LocalBackends returns the backends on this node, and a channel that is closed when they
	// change.
	LocalBackends() ([]traffic.Backend, <-chan struct{})
	// SetRemote replaces the backends on other nodes.
	SetRemote(backends []traffic.Backend)
	// UpdateRemote is SetRemote for a difference.
	UpdateRemote(changed []traffic.Backend, gone []string)
	// Choice returns whether a container gets traffic, and why.
	Choice(containerID string) (c condition.Choice, known bool)
	// SetRelays replaces the addresses that this node serves for absent nodes.
	SetRelays([]traffic.Relay)
	// Flush waits until the packet filter holds the table. Health returns why it does not.
	Flush(ctx context.Context) error
	Health() error
	// FlushPorts also waits for a container's long range of ports, which changes after the packet filter.
	FlushPorts(ctx context.Context, containerID string) error
}

// Conns are the connections to other nodes. *rpc.Conns implements it.
type Conns interface {
	CallManager(ctx context.Context, addr, name string, in, out any) error
	CallManagerVia(ctx context.Context, via peers.Peer, addr, name string, in, out any) error
	CallNode(ctx context.Context, id, addr, name string, in, out any) error
	CallFrom(ctx context.Context, local netip.Addr, id, addr, name string, in, out any) error
	KeepNodes(nodes []peers.Peer)
}

// Config configures an Exchange.
type Config struct {
	Self     string
	Addr     string // that this node advertises
	Host     string // this node's address for the traffic of overlay networks
	Table    Table
	Reports  *peers.ReportSequence
	Settings peers.Settings
	Reach    func(peers.Reach)     // gets the overlay addresses on other nodes; may be nil
	Routes   func(route.Directory) // gets the routes of all services, and must not block; may be nil
	Tunnels  Tunnels               // nil: data paths are not checked
	Senders  *senders.List         // learns from where the tunnel packets of other nodes come; optional, and needs Reach
	Memory   *PathMemory           // optional
	Moved    bool                  // this node has just got another address
	Promoted bool                  // this node was a worker a moment ago
	Conns    Conns
	Sockets  rpc.Sockets
	Remotes  remotes.Remotes
	Managers func() []string // the addresses of the other managers
	Store    *store.MemoryStore
	Manager  bool          // a worker's store is empty
	Stale    func() bool   // reports whether a manager's store may miss changes
	Index    func() uint64 // returns the index in the raft log that a manager's store has reached
	// CatchUp waits until a manager's store has all that the leader's had at the call, and reports whether it does.
	CatchUp func(context.Context) bool
	File    string // keeps the directory for the next daemon; optional
	Log     *slog.Logger
}

// Exchange reports to other nodes which tasks serve here, and updates the traffic table
// with theirs.
type Exchange struct {
	Config
	Observer  *peers.Observer
	Confirmer *peers.Confirmer
	Paths     *PathChecker
	// Applied has only the nodes of the directory that the table holds, without their reports. It is also
	// set when others become unreachable.
	Applied peers.LatestPage

	directory *peers.Directory // nil on a worker, which reads a manager's
	follower  *peers.Follower  // nil on a manager
	detour    *detour          // of the follower
	detector  *peers.Detector
	silent    silentManagers
	pending   pending
	progress  progress             // of directory
	received  atomic.Uint64        // the index of the follower's directory, or of the saved one
	loan      atomic.Pointer[loan] // another manager's directory, while that is used
	unsaved   pending              // for File
	saved     peers.Items          // from File, until restore takes it
	held      held
	absences  absences
}

// New returns an exchange that is ready to run.
func New(cfg Config) *Exchange {
	t := &Exchange{Config: cfg}
	t.held.init()
	t.absences.init()
	t.Observer = &peers.Observer{Settings: cfg.Settings, Self: cfg.Self, Log: cfg.Log, Ask: t.poll}
	t.Confirmer, t.detector = t.newConfirmer(), t.newDetector()
	t.Paths = newPathChecker(t, cmp.Or(cfg.Memory, new(PathMemory)))
	if cfg.Manager {
		t.directory = &peers.Directory{Boot: identity.NewID()} // a cursor into the last membership's directory means nothing here
	} else {
		t.follower, t.detour = t.newFollower(), &detour{t: t, failed: map[string]bool{}}
		t.follower.Ask = t.askInOrder
	}
	return t
}

// Run exchanges reports until ctx is done. loaded is closed once the store can be
// read.
func (t *Exchange) Run(ctx context.Context, loaded <-chan struct{}) error {
	t.Observer.Suspects, t.Observer.OnJudged = t.detector.Suspects, t.apply
	t.Reports.SetNeeded(t.needed)
	t.restoreRelays()
	t.loadSaved()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { t.followAbsences(ctx); return nil })
	g.Go(func() error { return t.newReporter().Run(ctx) })
	if t.Observer.Settings.Enabled {
		g.Go(func() error { return t.detector.Run(ctx) })
	}
	if t.Observer.Settings.Enabled && t.Tunnels != nil {
		t.Observer.Losses = t.Paths.Losses
		g.Go(func() error { return t.Paths.run(ctx) })
	}
	if t.Reach != nil {
		g.Go(func() error { return t.publishReach(ctx) })
	}
	if t.directory == nil {
		t.Observer.Changes = func(map[string]peers.Report) (peers.Items, <-chan struct{}) { return t.pending.take() }
		g.Go(func() error { return t.follower.Run(ctx) })
		g.Go(func() error { t.pingManagers(ctx); return nil })
	} else {
		t.Observer.Changes = t.editDirectory()
		g.Go(func() error { return t.borrowWhileStale(ctx) })
		g.Go(func() error { return t.wakeAtOwnChanges(ctx) })
		g.Go(func() error {
			// Right after a start the store may know no other node.
			if !loop.Wait(ctx, loaded, -1) {
				return nil
			}
			return followStore(ctx, t.Store, t.Index, t.storeChanged)
		})
	}
	if t.File != "" {
		g.Go(func() error { t.keepSaved(ctx); return nil })
	}
	g.Go(func() error {
		// Without a directory the observer would remove all other nodes from traffic.
		if !t.restore(ctx) && !t.pending.await(ctx) {
			return nil
		}
		if t.Manager {
			t.Observer.Changes = t.withLoans(t.Observer.Changes)
		}
		return t.Observer.Run(ctx)
	})
	return g.Wait()
}

// Register adds the calls that the exchange answers.
func (t *Exchange) Register(calls map[string]rpc.Call) {
	calls[rpc.CallSendServing] = rpc.Perform(rpc.AnyNode, t.receiveReport).After(t.noteCaller)
	calls[rpc.CallConfirm] = rpc.Handle(rpc.AnyNode, t.applyReport).After(t.noteCaller)
	calls[rpc.CallPing] = rpc.Handle(rpc.AnyNode, t.ping).After(t.noteCaller)
	calls[rpc.CallCheckNode] = rpc.Perform(rpc.AnyNode, t.checkNode)
	calls[rpc.CallGetServing] = rpc.Handle(rpc.AnyNode, t.report).After(t.noteCaller)
	calls[rpc.CallGetChanges] = rpc.Handle(rpc.AnyNode, t.readChanges)
	calls[rpc.CallIntroduce] = rpc.Perform(rpc.AnyNode, t.receiveIntroduction)
	calls[rpc.CallAskIntroduction] = rpc.Perform(rpc.AnyNode, t.sendIntroduction)
}

// receiveReport accepts another node's report about its tasks.
func (t *Exchange) receiveReport(ctx context.Context, caller string, r peers.Report) error {
	if t.directory == nil {
		return rpc.ErrNotManager
	}
	return t.Observer.Receive(ctx, caller, r)
}

// reportVersion identifies a report.
type reportVersion struct {
	Boot string
	Seq  uint64
}

// polled is the answer to a poll.
type polled struct {
	*peers.Report
	Same bool `json:",omitempty"` // as the caller's, so there is no Report
}

// poll asks a node for its report.
func (t *Exchange) poll(ctx context.Context, p peers.Peer) (peers.Report, error) {
	answer := polled{Report: new(peers.Report)}
	err := t.Conns.CallNode(ctx, p.ID, p.Addr, rpc.CallGetServing, reportVersion{p.Forwarded.Boot, p.Forwarded.Seq}, &answer)
	if answer.Same {
		return p.Forwarded, err
	}
	return *answer.Report, err
}

// report returns the report about this node's tasks, unless the caller has it.
func (t *Exchange) report(_ context.Context, _ string, known reportVersion) (polled, error) {
	r := t.ownReport()
	if known == (reportVersion{r.Boot, r.Seq}) {
		return polled{Same: true}, nil
	}
	return polled{Report: &r}, nil
}

// nodes returns all nodes, and a channel that is closed when they change.
// One that still has tasks is not down: they may be the last resort, so it matters whether its machine runs.
func (t *Exchange) nodes() ([]peers.Peer, <-chan struct{}) {
	page, changed := t.Applied.Get()
	nodes := slices.Clone(page.Nodes)
	for i, p := range nodes {
		nodes[i].Down = p.Down && t.Observer.Abandoned(p.ID)
	}
	return nodes, changed
}

func (t *Exchange) newDetector() *peers.Detector {
	return &peers.Detector{
		Self: t.Self, Addr: t.Addr, Log: t.Log, Knock: t.knock,
		Nodes: t.nodes,
		Ping: func(ctx context.Context, p peers.Peer) (watches bool, err error) {
			err = t.Conns.CallNode(ctx, p.ID, p.Addr, rpc.CallPing, struct{}{}, &watches)
			return watches, err
		},
		Alert: func(ctx context.Context, to peers.Peer, suspect string) error {
			return t.Conns.CallNode(ctx, to.ID, to.Addr, rpc.CallCheckNode, suspect, nil)
		},
	}
}

// knock reports whether a node's machine accepts or refuses a new connection.
func (t *Exchange) knock(ctx context.Context, p peers.Peer) bool {
	conn, err := t.Sockets.Dial(ctx, p.Addr)
	if err != nil {
		return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET)
	}
	conn.Close()
	return true
}

// ping reports whether this node watches others.
func (t *Exchange) ping(context.Context, string, struct{}) (bool, error) {
	page, _ := t.Applied.Get()
	return t.Observer.Settings.Enabled && page.Nodes != nil, nil
}

// checkNode makes this node find out whether the machine of a node that the caller suspects is lost.
func (t *Exchange) checkNode(_ context.Context, _, nodeID string) error {
	t.detector.Check(nodeID)
	return nil
}

// brokenFilterWait is how long a receipt waits for a packet filter that fails, and is not just slow.
// Such a node would otherwise hold up every stop in the cluster.
const brokenFilterWait = 10 * time.Second

func (t *Exchange) newConfirmer() *peers.Confirmer {
	return &peers.Confirmer{
		Overdue: t.Observer.Doubt,
		Report: func() peers.Report {
			r, _ := t.Reports.Current(t.Table.LocalBackends)
			return r
		},
		Nodes: t.reachableNodes,
		Send: func(ctx context.Context, p peers.Peer, r peers.Report) (receipt peers.Receipt, err error) {
			if p.ID == t.Self {
				return t.receipt(ctx, r)
			}
			err = t.Conns.CallNode(ctx, p.ID, p.Addr, rpc.CallConfirm, r, &receipt)
			if status.Code(err) == codes.Unavailable {
				t.setAbsent(map[string]bool{p.ID: true}) // before the stop goes on
				t.Log.Debug("node cannot confirm a report", "node_id", p.ID, "err", err)
				err = fmt.Errorf("%w: %w", peers.ErrCannotConfirm, err)
			}
			return receipt, err
		},
	}
}

// applyReport accepts another node's report, and answers once the packet filter holds it.
func (t *Exchange) applyReport(ctx context.Context, caller string, r peers.Report) (peers.Receipt, error) {
	if page, _ := t.Applied.Get(); page.Nodes == nil {
		return peers.Receipt{}, status.Error(codes.Unavailable, "this node does not know the other nodes yet")
	}
	if err := t.Observer.Receive(ctx, caller, r); err != nil {
		return peers.Receipt{}, err
	}
	receipt, err := t.receipt(ctx, r)
	if err != nil {
		return receipt, err
	}
	return receipt, flushStopping(ctx, t.Table, r)
}

// receipt returns the receipt for a report that the table has, once the packet filter holds it.
func (t *Exchange) receipt(ctx context.Context, r peers.Report) (peers.Receipt, error) {
	receipt := t.held.receipt(r)
	return receipt, flush(ctx, t.Table)
}

// flushStopping waits until no port leads to a task that a report has withdrawn for its stop.
func flushStopping(ctx context.Context, table Table, r peers.Report) error {
	ctx, cancel := context.WithTimeout(ctx, brokenFilterWait)
	defer cancel()
	for taskID := range r.Stages {
		if err := table.FlushPorts(ctx, swarmspec.ContainerID(taskID)); err != nil {
			return err
		}
	}
	return nil
}

// flush waits for a packet filter for as long as it works.
func flush(ctx context.Context, table Table) error {
	for {
		bounded, cancel := context.WithTimeout(ctx, brokenFilterWait)
		err := table.Flush(bounded)
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil || table.Health() != nil {
			return err
		}
	}
}
