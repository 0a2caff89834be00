// SPDX-License-Identifier: BSD-2-Clause

// Package peertraffic connects package peers to the store, to the calls between nodes and to this
// node's traffic table. The store says which tasks exist and where, and their nodes report which of
// them serve. For containers without a task, the store has the overlay addresses and the report has
// the names. A manager joins the two in its directory, so a node can name only the addresses of its
// own containers.
package peertraffic

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/remotes"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/rpc"
	"satld/cluster/peers"
	"satld/traffic"
)

// Table is this node's table of backends. *traffic.Table implements it.
type Table interface {
	// LocalBackends returns the backends on this node, and a channel that is closed when they
	// change.
	LocalBackends() ([]traffic.Backend, <-chan struct{})
	// SetRemote replaces the backends on other nodes.
	SetRemote(backends []traffic.Backend)
}

// Config configures an Exchange.
type Config struct {
	Self     string
	Host     string // this node's address for the traffic of overlay networks
	Table    Table  // nil without traffic: nothing is reported or asked
	Reports  *peers.ReportSequence
	Settings peers.Settings
	Reach    func(peers.Reach) // gets the overlay addresses on other nodes; may be nil
	Conns    *rpc.Conns
	Remotes  remotes.Remotes
	Managers func() []string // the addresses of the other managers
	Store    *store.MemoryStore
	Manager  bool // a worker's store is empty
	Log      *slog.Logger
}

// Exchange reports to other nodes which tasks serve here, and updates the traffic table
// with theirs.
type Exchange struct {
	Config
	Observer  *peers.Observer
	Confirmer *peers.Confirmer
	Applied   peers.LatestPage // the page whose tasks the table has; without Nodes before the first

	directory *peers.Directory                  // nil on a worker, which reads a manager's
	services  atomic.Pointer[[]traffic.Backend] // of the manager's directory
	detector  *peers.Detector
}

// New returns an exchange that is ready to run.
func New(cfg Config) *Exchange {
	t := &Exchange{Config: cfg}
	t.Observer = &peers.Observer{
		Settings: cfg.Settings, Log: cfg.Log,
		Ask: func(ctx context.Context, p peers.Peer) (r peers.Report, err error) {
			return r, cfg.Conns.CallNode(ctx, p.ID, p.Addr, rpc.CallGetServing, struct{}{}, &r)
		},
	}
	t.Confirmer, t.detector = t.newConfirmer(), t.newDetector()
	if cfg.Manager {
		t.directory = &peers.Directory{Boot: cfg.Reports.Boot()}
	}
	return t
}

// Run exchanges reports until ctx is done. loaded is closed once the store can be
// read.
func (t *Exchange) Run(ctx context.Context, loaded <-chan struct{}) error {
	if t.Table == nil {
		<-ctx.Done()
		return nil
	}
	t.Observer.Own, t.Observer.Suspects = t.Table.LocalBackends, t.detector.Suspects
	g, ctx := errgroup.WithContext(ctx)
	reporter := &peers.Reporter{
		Sequence: t.Reports, Own: t.Table.LocalBackends, Log: t.Log, Managers: t.Managers,
		Send: func(ctx context.Context, addr string, r peers.Report) error {
			return t.Conns.CallManager(ctx, addr, rpc.CallSendServing, r, nil)
		},
	}
	g.Go(func() error { return reporter.Run(ctx) })
	if t.Observer.Settings.Enabled {
		g.Go(func() error { return t.detector.Run(ctx) })
	}
	if t.directory == nil {
		g.Go(func() error { return t.followDirectory(ctx) })
	} else {
		g.Go(func() error { return t.followStore(ctx, loaded) })
	}
	return g.Wait()
}

// followStore observes the nodes and tasks in a manager's store, and publishes the directory
// for workers.
func (t *Exchange) followStore(ctx context.Context, loaded <-chan struct{}) error {
	// Right after a start the store may know no other node, which would remove
	// all of them from traffic.
	select {
	case <-loaded:
	case <-ctx.Done():
		return nil
	}
	watch := newStoreWatch(t.Store, t.Table.LocalBackends)
	defer watch.cancel()
	// These are shared by View and OnChange, which one goroutine calls in turn.
	var seen clusterView
	reported := map[string]peers.Report{}
	t.Observer.View = func() (peers.View, <-chan struct{}) {
		changed := watch.changed.Next()
		reported[t.Self], _ = t.Reports.Current(t.Table.LocalBackends)
		seen = readClusterView(t.Store, t.Self).keepReported(seen, reported)
		t.Conns.KeepNodes(seen.view.Peers)
		return seen.view, changed
	}
	t.Observer.OnChange = func(backends []traffic.Backend, reports map[string]peers.Report) {
		reports[t.Self], _ = t.Reports.Current(t.Table.LocalBackends)
		reported = reports
		nodes, entries := seen.directory(reports)
		page := peers.Page{Nodes: nodes, Entries: entries, Services: seen.services, Keys: seen.keys, Claims: seen.claims}
		t.apply(page, backends)
		t.directory.Set(page)
		t.publishReach(page)
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return watch.run(ctx) })
	g.Go(func() error { return t.Observer.Run(ctx) })
	return g.Wait()
}

// followDirectory observes the nodes and tasks in a manager's directory. The directory also
// has the reports that those nodes sent to the manager.
func (t *Exchange) followDirectory(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	var latest peers.LatestPage
	var seen peers.Page // shared by View and OnChange, which one goroutine calls in turn
	t.Observer.View = func() (_ peers.View, changed <-chan struct{}) {
		seen, changed = latest.Get()
		t.Conns.KeepNodes(seen.Nodes)
		return seen.View(t.Self), changed
	}
	t.Observer.OnChange = func(backends []traffic.Backend, _ map[string]peers.Report) { t.apply(seen, backends) }
	// Without a directory the observer would remove all other nodes from traffic.
	observe := sync.OnceFunc(func() { g.Go(func() error { return t.Observer.Run(ctx) }) })
	reader := &peers.DirectoryReader{
		Log: t.Log,
		Ask: func(ctx context.Context, known string) (page peers.Page, err error) {
			manager, err := t.Remotes.Select()
			if err != nil {
				return page, err
			}
			return page, t.Conns.CallManager(ctx, manager.Addr, rpc.CallGetDirectory, known, &page)
		},
		OnPage: func(page peers.Page) {
			t.services.Store(&page.Services)
			earlier, _ := latest.Get()
			latest.Set(page.KeepContainers(earlier))
			observe()
			t.publishReach(page)
		},
	}
	g.Go(func() error { return reader.Run(ctx) })
	return g.Wait()
}

// apply gives the table the judged tasks of a page, and its containers.
func (t *Exchange) apply(page peers.Page, tasks []traffic.Backend) {
	t.Table.SetRemote(append(page.Containers(t.Self), tasks...)) // of two with one ID, the task counts
	t.Applied.Set(page)
}

// ServicesNamed returns the services with a name or alias that a manager's directory has.
func (t *Exchange) ServicesNamed(name string) (found []traffic.Backend) {
	services := t.services.Load()
	if services == nil {
		return nil
	}
	for _, b := range *services {
		if strings.EqualFold(b.ServiceName, name) || slices.ContainsFunc(b.Endpoints, func(e traffic.Endpoint) bool {
			return slices.ContainsFunc(e.Aliases, func(a string) bool { return strings.EqualFold(a, name) })
		}) {
			found = append(found, b)
		}
	}
	return found
}

// publishReach tells reach which overlay addresses are on which other node, the keys of
// all nodes, and the claims on addresses.
func (t *Exchange) publishReach(page peers.Page) {
	if t.Reach == nil {
		return
	}
	others := slices.DeleteFunc(slices.Clone(page.Entries), func(e peers.Entry) bool { return e.NodeID == t.Self })
	t.Reach(peers.Reach{Self: t.Self, Host: t.Host, Entries: others, Keys: page.Keys, Claims: page.Claims})
}

// Register adds the calls that the exchange answers.
func (t *Exchange) Register(calls map[string]rpc.Call) {
	calls[rpc.CallSendServing] = rpc.Perform(rpc.AnyNode, t.receiveReport)
	calls[rpc.CallConfirm] = rpc.Handle(rpc.AnyNode, t.applyReport)
	calls[rpc.CallPing] = rpc.Handle(rpc.AnyNode, t.ping)
	calls[rpc.CallCheckNode] = rpc.Perform(rpc.AnyNode, t.checkNode)
	calls[rpc.CallGetServing] = rpc.Handle(rpc.AnyNode, t.report)
	calls[rpc.CallGetDirectory] = rpc.Handle(rpc.AnyNode, t.readDirectory)
}

// receiveReport accepts another node's report about its tasks.
func (t *Exchange) receiveReport(ctx context.Context, caller string, r peers.Report) error {
	if t.directory == nil || t.Table == nil {
		return rpc.ErrNotManager
	}
	return t.Observer.Receive(ctx, caller, r)
}

// report returns the report about this node's tasks.
func (t *Exchange) report(context.Context, string, struct{}) (peers.Report, error) {
	if t.Table == nil {
		return peers.Report{}, status.Error(codes.Unimplemented, "this node has no traffic")
	}
	r, _ := t.Reports.Current(t.Table.LocalBackends)
	return r, nil
}

// readDirectory returns the directory as soon as it differs from the version that the caller
// knows.
func (t *Exchange) readDirectory(ctx context.Context, _ string, known string) (peers.Page, error) {
	if t.directory == nil {
		return peers.Page{}, rpc.ErrNotManager
	}
	return t.directory.Read(ctx, known)
}

func (t *Exchange) newDetector() *peers.Detector {
	return &peers.Detector{
		Self: t.Self, Log: t.Log, Knock: knock,
		Nodes: func() ([]peers.Peer, <-chan struct{}) {
			page, changed := t.Applied.Get()
			return page.Nodes, changed
		},
		Ping: func(ctx context.Context, p peers.Peer) (watches bool, err error) {
			err = t.Conns.CallNode(ctx, p.ID, p.Addr, rpc.CallPing, struct{}{}, &watches)
			if status.Code(err) == codes.Unimplemented { // the answer of an older release
				return false, nil
			}
			return watches, err
		},
		Alert: func(ctx context.Context, to peers.Peer, suspect string) error {
			return t.Conns.CallNode(ctx, to.ID, to.Addr, rpc.CallCheckNode, suspect, nil)
		},
	}
}

// knock reports whether a node's machine accepts or refuses a new connection.
func knock(ctx context.Context, p peers.Peer) bool {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", p.Addr)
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

// flusher is implemented by a Traffic that has a packet filter to wait for.
type flusher interface {
	Flush(ctx context.Context) error
	Health() error
}

var _ flusher = (*traffic.Table)(nil)

// brokenFilterWait is how long a receipt waits for a packet filter that fails, and is not just slow.
// Such a node would otherwise hold up every stop in the cluster.
const brokenFilterWait = 10 * time.Second

func (t *Exchange) newConfirmer() *peers.Confirmer {
	return &peers.Confirmer{
		Report: func() peers.Report {
			r, _ := t.Reports.Current(t.Table.LocalBackends)
			return r
		},
		Nodes: func() ([]peers.Peer, <-chan struct{}) {
			page, changed := t.Applied.Get()
			return slices.DeleteFunc(slices.Clone(page.Nodes), func(p peers.Peer) bool {
				return p.ID != t.Self && (p.Down || t.Observer.Unreachable(p.ID))
			}), changed
		},
		Send: func(ctx context.Context, p peers.Peer, r peers.Report) (receipt peers.Receipt, err error) {
			if p.ID == t.Self {
				return t.receipt(ctx, r)
			}
			err = t.Conns.CallNode(ctx, p.ID, p.Addr, rpc.CallConfirm, r, &receipt)
			if code := status.Code(err); code == codes.Unimplemented || code == codes.Unavailable {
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
	return t.receipt(ctx, r)
}

// receipt returns the receipt for a report that the table has, once the packet filter holds it.
func (t *Exchange) receipt(ctx context.Context, r peers.Report) (receipt peers.Receipt, err error) {
	page, _ := t.Applied.Get()
	if table, ok := t.Table.(flusher); ok {
		err = flush(ctx, table)
	}
	return page.Receipt(r), err
}

// flush waits for a packet filter for as long as it works.
func flush(ctx context.Context, table flusher) error {
	for {
		bounded, cancel := context.WithTimeout(ctx, brokenFilterWait)
		err := table.Flush(bounded)
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil || table.Health() != nil {
			return err
		}
	}
}
