// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/remotes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/rpc"
	"satld/cluster/peers"
	"satld/internal/model/condition"
	"satld/internal/util/loop"
	"satld/traffic"
)

// simulation is a cluster whose calls are encoded, counted, and handed over in memory.
type simulation struct {
	t        *testing.T
	store    *store.MemoryStore
	nodes    sync.Map // *simulatedNode by ID
	tasks    int
	reach    func(peers.Reach) // of the nodes that are started from now on
	file     string            // likewise
	tunnels  Tunnels           // likewise
	promoted bool              // likewise
	loaded   chan struct{}     // likewise; nil if their stores can be read at once

	calls, bytes, backends atomic.Int64
}

// simulatedNode is the Table and the Conns of an Exchange.
type simulatedNode struct {
	sim      *simulation
	exchange *Exchange
	stale    atomic.Bool // its store is out of date
	stop     func()
	hangs    atomic.Bool
	index    atomic.Uint64 // of its store
	thawed   atomic.Bool   // no leader confirms its store, although it is not stale
	reads    atomic.Int64
	polls    atomic.Int64 // that it was sent

	mu      sync.Mutex
	own     []traffic.Backend
	changed loop.Signal
	remote  map[string]traffic.Backend
}

func (s *simulation) start(id string, stored *store.MemoryStore, managers ...string) *simulatedNode {
	n := &simulatedNode{sim: s, remote: make(map[string]traffic.Backend)}
	known := remotes.NewRemotes()
	for _, m := range managers {
		known.Observe(api.Peer{Addr: m}, 1)
	}
	n.exchange = New(Config{
		Self: id, Table: n, Conns: n, Reports: peers.NewReportSequence(id), Settings: peers.DefaultSettings(), Remotes: known,
		Managers: func() []string { return managers }, Store: stored, Manager: stored != nil, Stale: n.stale.Load,
		Index: n.index.Load, CatchUp: func(context.Context) bool { return !n.thawed.Load() },
		Sockets: rpc.HostSockets{}, Reach: s.reach, Tunnels: s.tunnels, File: s.file, Promoted: s.promoted, Log: slog.New(slog.DiscardHandler),
	})
	n.exchange.detector.Nodes = func() ([]peers.Peer, <-chan struct{}) { return nil, nil } // or it would open connections
	s.nodes.Store(id, n)
	loaded := make(chan struct{})
	close(loaded)
	ctx, cancel := context.WithCancel(s.t.Context())
	loaded = cmp.Or(s.loaded, loaded)
	done := loop.Go(func() { n.exchange.Run(ctx, loaded) })
	n.stop = func() { cancel(); <-done }
	s.t.Cleanup(n.stop)
	return n
}

// simulate starts the manager "m", whose store has the given nodes.
func simulate(t *testing.T, nodes ...string) (*simulation, *simulatedNode) {
	s := &simulation{t: t, store: newStore(t)}
	update(t, s.store, func(tx store.Tx) (err error) {
		for _, id := range append(nodes, "m") {
			err = errors.Join(err, store.CreateNode(tx, storedNode(id)))
		}
		return err
	})
	return s, s.start("m", s.store)
}

// settle waits until nothing is on its way.
func settle() {
	time.Sleep(time.Second)
	synctest.Wait()
}

// addTask starts a task on a node, and returns its ID.
func (s *simulation) addTask(n *simulatedNode, service string, inOverlay bool) string {
	task := s.newTask(n.exchange.Self, service, inOverlay)
	starting := task.Copy()
	starting.Status.State = api.TaskStateStarting
	update(s.t, s.store, func(tx store.Tx) error { return store.CreateTask(tx, starting) })
	synctest.Wait()
	n.setServing(task.ID, true)
	synctest.Wait()
	update(s.t, s.store, func(tx store.Tx) error { return store.UpdateTask(tx, task) })
	return task.ID
}

func (s *simulation) newTask(node, service string, inOverlay bool) *api.Task {
	s.tasks++
	task := storedTask(fmt.Sprintf("%025d", s.tasks), service, node)
	if inOverlay {
		task.Networks = attachment("n", netip.AddrFrom4([4]byte{10, 1, byte(s.tasks >> 8), byte(s.tasks)}))
	}
	return task
}

func (n *simulatedNode) setServing(taskID string, serving bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.own = slices.DeleteFunc(slices.Clone(n.own), func(b traffic.Backend) bool { return b.TaskID == taskID })
	n.own = append(n.own, traffic.Backend{TaskID: taskID, ServiceID: "web", Serving: serving, Process: true, Endpoints: []traffic.Endpoint{{NetworkID: "n"}}})
	n.changed.Notify()
}

func (n *simulatedNode) serves(taskID string) bool {
	c, known := n.choices()[taskID]
	return known && c.Serves()
}

// choices returns what a table picks from the tasks of other nodes, by their IDs.
func (n *simulatedNode) choices() map[string]condition.Choice {
	n.mu.Lock()
	defer n.mu.Unlock()
	services := make(map[string][]condition.Candidate)
	for _, b := range slices.AppendSeq(slices.Clone(n.own), maps.Values(n.remote)) {
		services[b.ServiceID] = append(services[b.ServiceID], condition.Candidate{Standing: b.Standing(), ID: b.TaskID, FailOpen: b.FailOpen, Member: inNetworks(b.Endpoints)})
	}
	choices := make(map[string]condition.Choice)
	for _, tasks := range services {
		for i, c := range condition.Pick(tasks) {
			choices[tasks[i].ID] = c
		}
	}
	for _, b := range n.own {
		delete(choices, b.TaskID)
	}
	return choices
}

type inNetworks []traffic.Endpoint

func (endpoints inNetworks) Pools() (pools []condition.Pool) {
	for _, e := range endpoints {
		pools = append(pools, condition.Pool{NetworkID: e.NetworkID})
	}
	return pools
}

func (n *simulatedNode) LocalBackends() ([]traffic.Backend, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.own, n.changed.Next()
}

func (n *simulatedNode) SetRemote(backends []traffic.Backend) { n.UpdateRemote(backends, nil) }

func (n *simulatedNode) UpdateRemote(changed []traffic.Backend, gone []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.sim.backends.Add(int64(len(changed) + len(gone)))
	for _, id := range gone {
		delete(n.remote, id)
	}
	for _, b := range changed {
		n.remote[b.ContainerID] = b
	}
}

func (*simulatedNode) Choice(string) (condition.Choice, bool)   { return condition.Choice{}, true }
func (*simulatedNode) SetRelays([]traffic.Relay)                {}
func (*simulatedNode) Flush(context.Context) error              { return nil }
func (*simulatedNode) FlushPorts(context.Context, string) error { return nil }
func (*simulatedNode) Health() error                            { return nil }

func (n *simulatedNode) KeepNodes([]peers.Peer) {}

func (n *simulatedNode) CallManager(ctx context.Context, addr, name string, in, out any) error {
	return n.CallNode(ctx, addr, addr, name, in, out)
}

func (n *simulatedNode) CallManagerVia(context.Context, peers.Peer, string, string, any, any) error {
	return errors.ErrUnsupported
}

func (n *simulatedNode) CallFrom(ctx context.Context, _ netip.Addr, id, addr, name string, in, out any) error {
	return n.CallNode(ctx, id, addr, name, in, out)
}

func (n *simulatedNode) CallNode(ctx context.Context, id, _, name string, in, out any) error {
	n.sim.calls.Add(1)
	found, _ := n.sim.nodes.Load(id)
	to, ok := found.(*simulatedNode)
	if !ok {
		return json.Unmarshal([]byte(`{"Boot":"b","Seq":1}`), out) // a node that is only in the store answers polls
	}
	request, _ := json.Marshal(in)
	answer, err := to.answer(ctx, n.exchange.Self, name, request)
	n.sim.bytes.Add(int64(len(request) + len(answer)))
	if err != nil || out == nil {
		return err
	}
	return json.Unmarshal(answer, out)
}

func (n *simulatedNode) answer(ctx context.Context, caller, name string, request []byte) ([]byte, error) {
	if name == rpc.CallGetServing {
		n.polls.Add(1)
	}
	switch e := n.exchange; {
	case n.hangs.Load():
		<-ctx.Done()
		return nil, ctx.Err()
	case name == rpc.CallPing:
		return json.Marshal(false) // it watches no other node
	case name == rpc.CallConfirm:
		return serve(ctx, caller, request, e.applyReport)
	case name == rpc.CallSendServing:
		return serve(ctx, caller, request, func(ctx context.Context, caller string, r peers.Report) (*struct{}, error) {
			return nil, e.receiveReport(ctx, caller, r)
		})
	case name == rpc.CallGetServing:
		return serve(ctx, caller, request, e.report)
	case name == rpc.CallGetChanges:
		n.reads.Add(1)
		return serve(ctx, caller, request, e.readChanges)
	}
	return nil, status.Errorf(codes.Unimplemented, "unknown call %q", name)
}

func serve[T, A any](ctx context.Context, caller string, request []byte, handler func(context.Context, string, T) (A, error)) ([]byte, error) {
	var in T
	if err := json.Unmarshal(request, &in); err != nil {
		return nil, err
	}
	out, err := handler(ctx, caller, in)
	if err != nil {
		return nil, err
	}
	return json.Marshal(out)
}

// cost is the work that follows from an action.
type cost struct{ calls, bytes, backends, allocated float64 }

func (c cost) per(n float64) cost {
	return cost{c.calls / n, c.bytes / n, c.backends / n, c.allocated / n}
}

// measure returns the work of all nodes until they are idle again.
func (s *simulation) measure(action func()) cost {
	settle()
	var before, after runtime.MemStats
	for _, counter := range []*atomic.Int64{&s.calls, &s.bytes, &s.backends} {
		counter.Store(0)
	}
	runtime.ReadMemStats(&before)
	action()
	synctest.Wait()
	runtime.ReadMemStats(&after)
	return cost{float64(s.calls.Load()), float64(s.bytes.Load()), float64(s.backends.Load()), float64(after.TotalAlloc - before.TotalAlloc)}
}

// costsIn returns the costs of some changes for each worker, in a cluster that also has nodes which
// are only in the store. Each node has eight tasks, and half of them are in an overlay network.
func costsIn(t *testing.T, workers, stored int) map[string]cost {
	var ids []string
	for i := range workers + stored {
		ids = append(ids, fmt.Sprintf("n%03d", i))
	}
	s, manager := simulate(t, ids...)
	update(t, s.store, func(tx store.Tx) (err error) {
		for i := range 8 * stored {
			id := ids[workers+i/8]
			err = errors.Join(err, store.CreateTask(tx, s.newTask(id, "web-"+id, i%2 == 0)))
		}
		return err
	})
	nodes, task := []*simulatedNode{manager}, ""
	for _, id := range ids[:workers] {
		nodes = append(nodes, s.start(id, nil, "m"))
		update(t, s.store, func(tx store.Tx) (err error) {
			for i := range 8 {
				running := s.newTask(id, "web", i%2 == 1)
				task, err = running.ID, errors.Join(err, store.CreateTask(tx, running))
				nodes[len(nodes)-1].setServing(task, true)
			}
			return err
		})
	}
	last, costs := nodes[workers], make(map[string]cost)
	everywhere := func(want bool) {
		t.Helper()
		for _, n := range nodes[:workers] {
			if n.serves(task) != want {
				t.Errorf("on %s, serving is not %t", n.exchange.Self, want)
			}
		}
	}
	time.Sleep(3 * peers.DefaultSettings().Interval) // until all reports are known
	synctest.Wait()
	everywhere(true)
	costs["a verdict"] = s.measure(func() { last.setServing(task, false) }).per(float64(workers))
	everywhere(false)
	costs["a task"] = s.measure(func() { task = s.addTask(last, "web", true) }).per(float64(workers))
	everywhere(true)
	private := s.measure(func() { s.addTask(last, "private", false) })
	if costs["a private task, for all"] = private; private.calls+private.backends > 0 {
		t.Errorf("a task that no other node needs: %+v", private)
	}
	time.Sleep(2 * peers.DefaultSettings().Interval) // until all have the last reports
	rest := s.measure(func() { time.Sleep(peers.DefaultSettings().Interval) })
	if costs["a poll"] = rest.per(rest.calls); rest.backends > 0 || rest.bytes > 80*rest.calls {
		t.Errorf("at rest: %+v", rest)
	}
	return costs
}

// What one change costs a node does not depend on how many nodes, services and tasks there are.
func TestCostGrowsWithTheChange(t *testing.T) {
	var small map[string]cost
	for _, size := range []struct{ workers, stored int }{{4, 0}, {24, 0}, {4, 200}} {
		synctest.Test(t, func(t *testing.T) {
			costs := costsIn(t, size.workers, size.stored)
			if t.Logf("%+v: %+v", size, costs); small == nil {
				small = costs
			}
			for what, c := range costs {
				if s := small[what]; c.calls > 1.5*s.calls || c.bytes > 1.5*s.bytes || c.backends > s.backends || c.allocated > 2*s.allocated {
					t.Errorf("%s costs %+v in a small cluster, and %+v with %+v", what, s, c, size)
				}
			}
		})
	}
}

// Reach gets all addresses, so it is called only when one of them changes.
func TestReachOnlyAtChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, manager := simulate(t, "w")
		var got []string
		s.reach = func(r peers.Reach) {
			got = append(got, fmt.Sprint(len(r.Entries), r.SameEntries, r.SameKeys, r.SameClaims))
		}
		w := s.start("w", nil, "m")
		settle()
		task := s.addTask(manager, "web", true)
		settle()
		manager.setServing(task, false)
		s.addTask(manager, "private", false)
		s.addTask(w, "web", true)
		time.Sleep(2 * rereadInterval)
		update(t, s.store, func(tx store.Tx) error {
			return store.CreateService(tx, &api.Service{ID: "db", Spec: api.ServiceSpec{Annotations: api.Annotations{Name: "db"}}})
		})
		settle()
		if want := []string{"1 false false false", "2 false true true", "2 true true false"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// A worker stays with its manager, unless that one is stale and another one is not.
func TestWorkerLeavesStaleManager(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, manager := simulate(t, "w")
		task := s.addTask(manager, "web", true)
		cutOff := s.start("cut-off", newStore(t))
		w := s.start("w", nil, "cut-off")
		settle()
		w.exchange.Remotes.Observe(api.Peer{Addr: "m"}, 1)
		for i, stale := range [][2]bool{{false, false}, {true, true}, {true, false}} {
			cutOff.stale.Store(stale[0])
			manager.stale.Store(stale[1])
			time.Sleep(2 * peers.DirectoryWait)
			if synctest.Wait(); w.serves(task) != (i == 2) {
				t.Errorf("stale: %v; serving: %t", stale, w.serves(task))
			}
		}
	})
}

// A node without tasks is not polled at rest. If it hangs, it holds up only the first stop, and only
// until the polls have failed.
func TestHangingNodeWithoutTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, manager := simulate(t, "w", "idle")
		w, idle := s.start("w", nil, "m"), s.start("idle", nil, "m")
		settings := peers.DefaultSettings()
		confirm := func(when string, within time.Duration) {
			t.Helper()
			for _, n := range []*simulatedNode{manager, w} {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				begun := time.Now()
				if err := n.exchange.Confirmer.Confirm(ctx); err != nil || time.Since(begun) > within {
					t.Errorf("%s, on %s: %v after %v", when, n.exchange.Self, err, time.Since(begun))
				}
				cancel()
			}
		}
		atRest := func(when string) {
			t.Helper()
			time.Sleep(2 * settings.Interval)
			idle.polls.Store(0)
			confirm(when, 0)
			time.Sleep(2 * settings.Interval)
			if n := idle.polls.Load(); n > 0 || w.exchange.Observer.Unreachable("idle") {
				t.Errorf("%s: %d polls; unreachable: %t", when, n, w.exchange.Observer.Unreachable("idle"))
			}
		}
		atRest("before")
		idle.hangs.Store(true)
		confirm("the first stop", time.Second+settings.Interval+settings.Timeout)
		time.Sleep(time.Minute)
		confirm("a later stop", 0)
		idle.hangs.Store(false)
		atRest("afterwards")
	})
}
