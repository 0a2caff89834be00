// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime/pprof"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/remotes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/rpc"
	"satld/raft"
	"satld/test/testutil"
)

// blockWrites keeps a node from answering writes until the end of the test.
func blockWrites(t *testing.T, n *running) {
	t.Helper()
	held, goOn, done := make(chan struct{}), make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		n.Store().Update(func(store.Tx) error { close(held); <-goOn; return errFake })
	}()
	<-held
	t.Cleanup(func() { close(goOn); <-done })
}

// goroutinesIn counts the goroutines with a label that are in a function.
func goroutinesIn(t *testing.T, label, function string) (count int) {
	t.Helper()
	var profile strings.Builder
	if err := pprof.Lookup("goroutine").WriteTo(&profile, 1); err != nil {
		t.Fatal(err)
	}
	_, stacks, _ := strings.Cut(profile.String(), "\n")
	for stack := range strings.SplitSeq(stacks, "\n\n") {
		if strings.Contains(stack, strconv.Quote(label)) && strings.Contains(stack, function) {
			var n int
			if _, err := fmt.Sscan(stack, &n); err != nil {
				t.Fatal(err)
			}
			count += n
		}
	}
	return count
}

// The leader accepts a write and then stops answering. The client learns that
// the outcome is unknown once another manager leads, not when the connection or
// the write times out. The write is not sent again. Calls that may be repeated
// go to the next leader.
func TestReplacedLeader(t *testing.T) {
	t.Parallel()
	pprof.SetGoroutineLabels(pprof.WithLabels(t.Context(), pprof.Labels("test", t.Name()))) // the nodes inherit them
	nodes := trio(t)
	old := leader(t, nodes...)
	blockWrites(t, old)
	ctx, cancel := context.WithTimeout(t.Context(), testutil.Scaled(time.Minute))
	defer cancel()

	type result struct {
		of  string
		err error
	}
	results, calls := make(chan result), 0
	for _, n := range nodes {
		if n == old {
			continue
		}
		calls += 2
		go func() {
			_, err := n.Control().CreateService(ctx, &api.CreateServiceRequest{Spec: replicas("web-"+n.NodeID(), 0)})
			results <- result{of: "write", err: err}
		}()
		go func() { results <- result{of: "repeatable", err: n.DetachContainer(ctx, "network", "container")} }()
	}
	select {
	case r := <-results:
		t.Fatalf("%s ended while the leader was the leader: %v", r.of, r.err)
	case <-time.After(2 * rpc.AnswerGrace):
	}
	eventually(t, 20*time.Second, "both writes are handled by their follower and by the leader", func() string {
		if n := goroutinesIn(t, t.Name(), "_Control_CreateService_Handler"); n < 4 {
			return fmt.Sprint(n, " handlers")
		}
		return ""
	})
	if err := old.m().raft.StepDown(); err != nil && !errors.Is(err, raft.ErrNotLeader) { // a stall of a second also replaces it
		t.Fatal(err)
	}
	for range calls {
		r := <-results
		switch {
		case r.of == "repeatable" && r.err != nil:
			t.Errorf("a call that may be repeated: %v", r.err)
		case r.of == "write" && (status.Code(r.err) != codes.Unavailable || !strings.Contains(r.err.Error(), raft.ErrUnknown.Error()) || !strings.Contains(r.err.Error(), "was replaced")):
			t.Errorf("a write: %v", r.err)
		}
	}
	for _, n := range nodes {
		var sent []*api.Service
		n.Store().View(func(tx store.ReadTx) { sent, _ = store.FindServices(tx, store.All) })
		if len(sent) > 0 {
			t.Errorf("the next leader was sent a write, too: %v", sent)
		}
	}
}

// A stream from a silent leader ends once another manager leads, so that agents
// find the next leader.
func TestStreamOfReplacedLeader(t *testing.T) {
	t.Parallel()
	nodes := trio(t)
	old := leader(t, nodes...)
	n := nodes[0]
	if n == old {
		n = nodes[1]
	}
	conn, err := n.m().quorum.LeaderConn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	// The leader waits for the request, which is never sent.
	stream, err := conn.NewStream(t.Context(), bothWays, "/docker.swarmkit.v1.Dispatcher/Session")
	if err != nil {
		t.Fatal(err)
	}
	if err := old.m().raft.StepDown(); err != nil && !errors.Is(err, raft.ErrNotLeader) { // a stall of a second also replaces it
		t.Fatal(err)
	}
	if err := stream.RecvMsg(new(api.SessionMessage)); !errors.Is(err, status.Error(codes.Unavailable, "the leader did not answer and was replaced")) {
		t.Errorf("the stream ended with %v", err)
	}
}

// A worker whose manager is silent asks the next one.
func TestSilentManager(t *testing.T) {
	t.Parallel()
	manager, worker := startNode(t, stateDir(t), newFake(), nil), startNode(t, stateDir(t), newFake(), nil)
	join(t, worker, manager, api.NodeRoleWorker)
	l, err := net.Listen("tcp", "127.0.0.1:0") // connects, and no more
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	worker.m().broker.Remotes().Observe(api.Peer{NodeID: "silent", Addr: l.Addr().String()}, remotes.DefaultObservationWeight)
	results := make(chan error)
	const calls = 20 // the first manager is chosen by chance
	for range calls {
		go func() { results <- worker.DetachContainer(t.Context(), "network", "container") }()
	}
	for range calls {
		if err := <-results; err != nil {
			t.Error(err)
		}
	}
}
