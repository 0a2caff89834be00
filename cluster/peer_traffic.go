// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/remotes"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/peers"
	"satld/traffic"
)

// Traffic is this node's table of backends. *traffic.Table implements it.
type Traffic interface {
	// LocalBackends returns the backends on this node, and a channel that is closed when they
	// change.
	LocalBackends() ([]traffic.Backend, <-chan struct{})
	// SetRemote replaces the backends on other nodes.
	SetRemote(backends []traffic.Backend)
}

// peerTraffic reports to other nodes which tasks serve here, and updates the traffic table
// with theirs. See package peers.
type peerTraffic struct {
	self      string
	host      string  // this node's address for the traffic of overlay networks
	table     Traffic // nil without traffic: nothing is reported or asked
	reports   *peers.ReportSequence
	reach     func(peers.Reach) // see Config.Reach
	conns     *conns
	remotes   remotes.Remotes
	managers  *knownManagers
	observer  *peers.Observer
	store     *store.MemoryStore
	directory *peers.Directory                  // nil on a worker, which reads a manager's
	services  atomic.Pointer[[]traffic.Backend] // of the manager's directory
	applied   peers.LatestPage                  // the page whose tasks the table has; without Nodes before the first
	confirmer *peers.Confirmer
	detector  *peers.Detector
	log       *slog.Logger
}

func newObserver(settings peers.Settings, conns *conns, log *slog.Logger) *peers.Observer {
	return &peers.Observer{
		Settings: settings, Log: log,
		Ask: func(ctx context.Context, p peers.Peer) (r peers.Report, err error) {
			return r, conns.callNode(ctx, p.ID, p.Addr, callGetServing, struct{}{}, &r)
		},
	}
}

// run exchanges reports until ctx is done. loaded is closed once the store can be
// read.
func (t *peerTraffic) run(ctx context.Context, loaded <-chan struct{}) error {
	if t.table == nil {
		<-ctx.Done()
		return nil
	}
	t.observer.Own, t.observer.Suspects = t.table.LocalBackends, t.detector.Suspects
	g, ctx := errgroup.WithContext(ctx)
	reporter := &peers.Reporter{
		Sequence: t.reports, Own: t.table.LocalBackends, Log: t.log, Managers: t.managers.otherAddrs,
		Send: func(ctx context.Context, addr string, r peers.Report) error {
			return t.conns.callManager(ctx, addr, callSendServing, r, nil)
		},
	}
	g.Go(func() error { return reporter.Run(ctx) })
	if t.observer.Settings.Enabled {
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
func (t *peerTraffic) followStore(ctx context.Context, loaded <-chan struct{}) error {
	// Right after a start the store may know no other node, which would remove
	// all of them from traffic.
	select {
	case <-loaded:
	case <-ctx.Done():
		return nil
	}
	watch := newStoreWatch(t.store, t.table.LocalBackends)
	defer watch.cancel()
	// These are shared by View and OnChange, which one goroutine calls in turn.
	var seen clusterView
	reported := map[string]peers.Report{}
	t.observer.View = func() (peers.View, <-chan struct{}) {
		changed := watch.changed.Next()
		reported[t.self], _ = t.reports.Current(t.table.LocalBackends)
		seen = readClusterView(t.store, t.self).keepReported(seen, reported)
		t.conns.keepNodes(seen.view.Peers)
		return seen.view, changed
	}
	t.observer.OnChange = func(backends []traffic.Backend, reports map[string]peers.Report) {
		reports[t.self], _ = t.reports.Current(t.table.LocalBackends)
		reported = reports
		nodes, entries := seen.directory(reports)
		page := peers.Page{Nodes: nodes, Entries: entries, Services: seen.services, Keys: seen.keys, Claims: seen.claims}
		t.apply(page, backends)
		t.directory.Set(page)
		t.publishReach(page)
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return watch.run(ctx) })
	g.Go(func() error { return t.observer.Run(ctx) })
	return g.Wait()
}

// followDirectory observes the nodes and tasks in a manager's directory. The directory also
// has the reports that those nodes sent to the manager.
func (t *peerTraffic) followDirectory(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	var latest peers.LatestPage
	var seen peers.Page // shared by View and OnChange, which one goroutine calls in turn
	t.observer.View = func() (_ peers.View, changed <-chan struct{}) {
		seen, changed = latest.Get()
		t.conns.keepNodes(seen.Nodes)
		return seen.View(t.self), changed
	}
	t.observer.OnChange = func(backends []traffic.Backend, _ map[string]peers.Report) { t.apply(seen, backends) }
	// Without a directory the observer would remove all other nodes from traffic.
	observe := sync.OnceFunc(func() { g.Go(func() error { return t.observer.Run(ctx) }) })
	reader := &peers.DirectoryReader{
		Log: t.log,
		Ask: func(ctx context.Context, known string) (page peers.Page, err error) {
			manager, err := t.remotes.Select()
			if err != nil {
				return page, err
			}
			return page, t.conns.callManager(ctx, manager.Addr, callGetDirectory, known, &page)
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
func (t *peerTraffic) apply(page peers.Page, tasks []traffic.Backend) {
	t.table.SetRemote(append(page.Containers(t.self), tasks...)) // of two with one ID, the task counts
	t.applied.Set(page)
}

// servicesNamed returns the services with a name or alias that a manager's directory has.
func (t *peerTraffic) servicesNamed(name string) (found []traffic.Backend) {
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

// publishReach tells Config.Reach which overlay addresses are on which other node, the keys of
// all nodes, and the claims on addresses.
func (t *peerTraffic) publishReach(page peers.Page) {
	if t.reach == nil {
		return
	}
	others := slices.DeleteFunc(slices.Clone(page.Entries), func(e peers.Entry) bool { return e.NodeID == t.self })
	t.reach(peers.Reach{Self: t.self, Host: t.host, Entries: others, Keys: page.Keys, Claims: page.Claims})
}

func (t *peerTraffic) register(calls map[string]call) {
	calls[callSendServing] = handle(anyNode, t.receiveReport)
	calls[callConfirm] = handle(anyNode, func(ctx context.Context, caller string, r peers.Report) (any, error) {
		return t.applyReport(ctx, caller, r)
	})
	calls[callPing] = handle(anyNode, t.ping)
	calls[callCheckNode] = handle(anyNode, t.checkNode)
	calls[callGetServing] = handle(anyNode, t.report)
	calls[callGetDirectory] = handle(anyNode, t.readDirectory)
}

// receiveReport accepts another node's report about its tasks.
func (t *peerTraffic) receiveReport(ctx context.Context, caller string, r peers.Report) (any, error) {
	if t.directory == nil || t.table == nil {
		return nil, errNotManager
	}
	return nil, t.observer.Receive(ctx, caller, r)
}

// report returns the report about this node's tasks.
func (t *peerTraffic) report(context.Context, string, struct{}) (any, error) {
	if t.table == nil {
		return nil, status.Error(codes.Unimplemented, "this node has no traffic")
	}
	r, _ := t.reports.Current(t.table.LocalBackends)
	return r, nil
}

// readDirectory returns the directory as soon as it differs from the version that the caller
// knows.
func (t *peerTraffic) readDirectory(ctx context.Context, _ string, known string) (any, error) {
	if t.directory == nil {
		return nil, errNotManager
	}
	return t.directory.Read(ctx, known)
}
