// SPDX-License-Identifier: BSD-2-Clause

package dispatch

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/moby/swarmkit/v2/manager/state"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// proposer counts the transactions and objects that are written, and can refuse them.
type proposer struct {
	state.Proposer
	writes, objects atomic.Uint64
	refuse          atomic.Bool
	bad             atomic.Value // the ID of a task or node whose transactions fail
}

func (p *proposer) GetVersion() *api.Version { return &api.Version{Index: p.writes.Load()} }

func (p *proposer) ProposeValue(_ context.Context, actions []api.StoreAction, commit func()) error {
	if p.refuse.Load() {
		return errdefs.ErrUnavailable
	}
	for _, a := range actions {
		if t, n := a.GetTask(), a.GetNode(); t != nil && p.bad.Load() == t.ID || n != nil && p.bad.Load() == n.ID {
			return errdefs.ErrInternal
		}
	}
	p.writes.Add(1)
	p.objects.Add(uint64(len(actions)))
	commit()
	return nil
}

type leader struct {
	*Dispatcher
	t    *testing.T
	disk *proposer
	stop func()
}

// lead runs a test in virtual time, with a dispatcher whose store has these nodes.
func lead(t *testing.T, nodes []string, test func(*testing.T, *leader)) {
	synctest.Test(t, func(t *testing.T) {
		l := &leader{t: t, disk: &proposer{}}
		l.Dispatcher = &Dispatcher{
			Store: store.NewMemoryStore(l.disk), Self: "leader", Log: slog.New(slog.DiscardHandler),
			Managers: func() ([]api.Peer, <-chan struct{}) { return []api.Peer{{NodeID: "leader", Addr: "m:2377"}}, nil },
		}
		defer l.Store.Close()
		for _, id := range nodes {
			l.write(func(tx store.Tx) error {
				return store.CreateNode(tx, &api.Node{ID: id, Status: api.NodeStatus{State: api.NodeStatus_READY}})
			})
		}
		l.start()
		defer func() { l.stop() }()
		test(t, l)
	})
}

func (l *leader) start() {
	ctx, cancel := context.WithCancel(l.t.Context())
	done := l.Start(ctx)
	l.stop = func() { cancel(); <-done }
}

func (l *leader) write(f func(store.Tx) error) {
	l.t.Helper()
	if err := l.Store.Update(f); err != nil {
		l.t.Fatal(err)
	}
	synctest.Wait()
}

func (l *leader) assign(id, node string, secrets ...string) {
	c := &api.ContainerSpec{}
	for _, s := range secrets {
		c.Secrets = append(c.Secrets, &api.SecretReference{SecretID: s})
	}
	l.write(func(tx store.Tx) error {
		return store.CreateTask(tx, &api.Task{
			ID: id, NodeID: node, DesiredState: api.TaskStateRunning, Status: api.TaskStatus{State: api.TaskStateAssigned},
			Spec: api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: c}},
		})
	})
}

func (l *leader) expectTask(id string, want api.TaskState) {
	l.t.Helper()
	synctest.Wait()
	l.Store.View(func(tx store.ReadTx) {
		if got := store.GetTask(tx, id).Status.State; got != want {
			l.t.Errorf("task %s is %v, want %v", id, got, want)
		}
	})
}

func (l *leader) expectNode(id string, want api.NodeStatus_State) {
	l.t.Helper()
	synctest.Wait()
	l.Store.View(func(tx store.ReadTx) {
		if got := store.GetNode(tx, id).Status.State; got != want {
			l.t.Errorf("node %s is %v, want %v", id, got, want)
		}
	})
}

// stream records what is sent to an agent, and how the call has ended.
type stream[T any] struct {
	grpc.ServerStream
	ctx context.Context

	mu   sync.Mutex
	sent []*T
	err  error
}

func (s *stream[T]) Context() context.Context { return s.ctx }

func (s *stream[T]) Send(m *T) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sent = append(s.sent, m)
	return nil
}

func (s *stream[T]) serve(call func() error) {
	go func() {
		err := call()
		s.mu.Lock()
		defer s.mu.Unlock()
		s.err = err
	}()
	synctest.Wait()
}

func (s *stream[T]) take() (sent []*T, code codes.Code) {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	sent, s.sent = s.sent, nil
	return sent, status.Code(s.err)
}

type agent struct {
	*leader
	ctx         context.Context
	id          string // of the session
	session     *stream[api.SessionMessage]
	assignments *stream[api.AssignmentsMessage]
	reached     string
	hangUp      func()
}

func (l *leader) dial(node, sessionID string) *agent {
	ctx := context.WithValue(l.t.Context(), ca.LocalRequestKey, ca.RemoteNodeInfo{NodeID: node, RemoteAddr: "192.0.2.1:4000"})
	ctx, hangUp := context.WithCancel(ctx)
	a := &agent{hangUp: hangUp, leader: l, ctx: ctx, session: &stream[api.SessionMessage]{ctx: ctx}, assignments: &stream[api.AssignmentsMessage]{ctx: ctx}}
	a.session.serve(func() error { return l.Session(&api.SessionRequest{SessionID: sessionID}, a.session) })
	return a
}

func (l *leader) connect(node, sessionID string) *agent {
	l.t.Helper()
	a := l.dial(node, sessionID)
	sent, code := a.session.take()
	if len(sent) == 0 || sent[0].Node.ID != node || len(sent[0].Managers) != 1 {
		l.t.Fatalf("the session began with %v: %v", sent, code)
	}
	a.id = sent[0].SessionID
	a.assignments.serve(func() error { return l.Assignments(&api.AssignmentsRequest{SessionID: a.id}, a.assignments) })
	return a
}

func (a *agent) report(task string, state api.TaskState) error {
	_, err := a.UpdateTaskStatus(a.ctx, &api.UpdateTaskStatusRequest{
		SessionID: a.id, Updates: []*api.UpdateTaskStatusRequest_TaskStatusUpdate{{TaskID: task, Status: &api.TaskStatus{State: state}}},
	})
	return err
}

func (a *agent) mustReport(task string, states ...api.TaskState) {
	a.t.Helper()
	for _, state := range states {
		if err := a.report(task, state); err != nil {
			a.t.Fatal(err)
		}
		synctest.Wait()
	}
}

// expect checks the changes since the last call: "+id" for an update, "-id" for a removal.
func (a *agent) expect(want ...string) {
	a.t.Helper()
	var got []string
	sent, _ := a.assignments.take()
	for _, m := range sent {
		if m.AppliesTo != a.reached || (m.Type == api.AssignmentsMessage_COMPLETE) != (a.reached == "") {
			a.t.Errorf("a message of type %v applies to %q, after %q", m.Type, m.AppliesTo, a.reached)
		}
		a.reached = m.ResultsIn
		for _, c := range m.Changes {
			id := "+"
			if c.Action == api.AssignmentChange_AssignmentActionRemove {
				id = "-"
			}
			if t := c.Assignment.GetTask(); t != nil {
				id += t.ID
			} else {
				id += c.Assignment.GetSecret().ID
			}
			got = append(got, id)
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		a.t.Errorf("the agent got %v, want %v", got, want)
	}
}

// No time passes in this test.
func TestAssignments(t *testing.T) {
	lead(t, []string{"a", "b"}, func(t *testing.T, l *leader) {
		l.write(func(tx store.Tx) error { return store.CreateSecret(tx, &api.Secret{ID: "key"}) })
		l.assign("t1", "a", "key")
		a, b := l.connect("a", ""), l.connect("b", "")
		a.expect("+key", "+t1")
		l.assign("t2", "a", "key", "missing")
		a.expect("+t2")
		a.mustReport("t1", api.TaskStateRunning, api.TaskStateFailed)
		l.expectTask("t1", api.TaskStateFailed)
		a.expect()
		l.write(func(tx store.Tx) error {
			task := store.GetTask(tx, "t2")
			task.DesiredState = api.TaskStateShutdown
			return store.UpdateTask(tx, task)
		})
		a.expect("+t2")
		a.mustReport("t2", api.TaskStateShutdown)
		a.expect("-key", "-missing")
		l.write(func(tx store.Tx) error { return store.DeleteTask(tx, "t1") })
		a.expect("-t1")
		l.connect("a", a.id).expect("+t2")

		b.expect()
		if err := b.report("t2", api.TaskStateFailed); status.Code(err) != codes.PermissionDenied {
			t.Errorf("a report on another node's task: %v", err)
		}
	})
}

func TestStatuses(t *testing.T) {
	lead(t, []string{"a"}, func(t *testing.T, l *leader) {
		a := l.connect("a", "")
		for _, id := range []string{"quick", "slow", "unlucky"} {
			l.assign(id, "a")
		}
		before := l.disk.writes.Load()
		a.mustReport("quick", api.TaskStateAccepted, api.TaskStatePreparing, api.TaskStateReady, api.TaskStateStarting, api.TaskStateRunning)
		l.expectTask("quick", api.TaskStateRunning)
		a.mustReport("quick", api.TaskStateRunning, api.TaskStateStarting)
		time.Sleep(passingDelay)
		l.expectTask("quick", api.TaskStateRunning)
		if n := l.disk.writes.Load() - before; n != 1 {
			t.Errorf("%d writes for a quick start and two repeated reports, want 1", n)
		}

		a.mustReport("slow", api.TaskStateAccepted)
		time.Sleep(passingDelay / 2)
		a.mustReport("slow", api.TaskStatePreparing)
		time.Sleep(passingDelay / 2)
		l.expectTask("slow", api.TaskStatePreparing)

		l.disk.refuse.Store(true)
		a.mustReport("unlucky", api.TaskStateFailed)
		l.expectTask("unlucky", api.TaskStateAssigned)
		again := l.dial("a", "")
		time.Sleep(lastRetry)
		if sent, code := again.session.take(); len(sent) != 1 {
			t.Errorf("no session while nothing can be written: %v", code)
		}
		l.disk.refuse.Store(false)
		time.Sleep(lastRetry)
		l.expectTask("unlucky", api.TaskStateFailed)
	})
}

func TestLiveness(t *testing.T) {
	lead(t, []string{"a", "absent"}, func(t *testing.T, l *leader) {
		l.assign("t", "a")
		l.expectNode("a", api.NodeStatus_UNKNOWN)
		a := l.connect("a", "")
		beat := func() (time.Duration, codes.Code) {
			r, err := l.Heartbeat(a.ctx, &api.HeartbeatRequest{SessionID: a.id})
			if err != nil {
				return 0, status.Code(err)
			}
			return r.Period, codes.OK
		}
		for end := time.Now().Add(6*DefaultHeartbeat - time.Second); time.Now().Before(end); time.Sleep(time.Second) {
			beat()
		}
		l.expectNode("absent", api.NodeStatus_UNKNOWN)
		period, _ := beat()
		time.Sleep(3*period + 6*DefaultHeartbeat - time.Millisecond) // no other node is heard either
		l.expectNode("absent", api.NodeStatus_DOWN)
		l.expectNode("a", api.NodeStatus_READY)
		time.Sleep(time.Millisecond)
		l.expectNode("a", api.NodeStatus_DOWN)
		_, streamCode := a.assignments.take()
		if _, code := beat(); code != codes.NotFound || streamCode != codes.InvalidArgument {
			t.Errorf("a node that is down: heartbeat %v, assignments %v", code, streamCode)
		}

		time.Sleep(orphanAfter - time.Second)
		l.connect("a", a.id)
		l.expectNode("a", api.NodeStatus_READY)
		time.Sleep(time.Hour)
		l.expectTask("t", api.TaskStateAssigned)

		l.stop()
		if _, code := beat(); code != codes.Aborted {
			t.Errorf("a heartbeat without a leader: %v", code)
		}
		l.start()
		l.expectNode("a", api.NodeStatus_DOWN)
		time.Sleep(orphanAfter)
		l.expectTask("t", api.TaskStateOrphaned)
	})
}

func TestSessionsReplaceEachOther(t *testing.T) {
	lead(t, []string{"a"}, func(t *testing.T, l *leader) {
		first := l.connect("a", "")
		if again := l.connect("a", first.id); again.id != first.id {
			t.Error("the session was not resumed")
		}
		for range sessionBurst - 1 {
			l.connect("a", "")
		}
		if _, code := first.session.take(); code != codes.InvalidArgument || status.Code(first.report("t", api.TaskStateRunning)) != code {
			t.Errorf("a replaced session: %v", code)
		}
		if _, code := l.dial("a", "").session.take(); code != codes.Unavailable {
			t.Errorf("one session too many: %v", code)
		}
		if _, code := l.dial("stranger", "").session.take(); code != codes.NotFound {
			t.Errorf("a node that the store does not have: %v", code)
		}
	})
}

// The work for one task is the same in a small and a large cluster.
func TestWorkForOneTask(t *testing.T) {
	type work struct{ messages, bytes, objects int }
	measure := func(size int) (w work) {
		var nodes []string
		for i := range size {
			nodes = append(nodes, fmt.Sprintf("n%03d", i))
		}
		lead(t, nodes, func(_ *testing.T, l *leader) {
			var agents []*agent
			for _, id := range nodes {
				l.assign("on-"+id, id)
				agents = append(agents, l.connect(id, ""))
				agents[len(agents)-1].assignments.take()
			}
			before := l.disk.objects.Load()
			l.assign("new", nodes[0])
			agents[0].mustReport("new", api.TaskStateStarting, api.TaskStateRunning)
			w.objects = int(l.disk.objects.Load() - before)
			for _, a := range agents {
				sessions, _ := a.session.take()
				assignments, _ := a.assignments.take()
				w.messages += len(sessions) + len(assignments)
				for _, m := range assignments {
					w.bytes += m.Size()
				}
			}
		})
		return w
	}
	if small, large := measure(2), measure(200); small.messages != 1 || small.objects != 2 || large.messages != 1 || large.objects != 2 || large.bytes > small.bytes+8 {
		t.Errorf("2 nodes: %+v, 200 nodes: %+v", small, large)
	}
}
