// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	swarmid "github.com/moby/swarmkit/v2/identity"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"satld/test/testutil"
)

const (
	// fuzzCalls is the number of calls for one seed.
	fuzzCalls = 400
	// fuzzAtOnce is how many calls are open at a time.
	fuzzAtOnce = 32
	// fuzzTimeout is how long to wait for an answer: some calls do not return.
	fuzzTimeout = 50 * time.Millisecond
)

// rawMessage is a codec for messages that are already encoded.
type rawMessage struct{}

func (rawMessage) Marshal(v any) ([]byte, error)   { return v.([]byte), nil }
func (rawMessage) Unmarshal(b []byte, v any) error { *v.(*[]byte) = slices.Clone(b); return nil }
func (rawMessage) Name() string                    { return "proto" }

// attack is a cluster of three managers with hostile callers.
type attack struct {
	nodes    []*running
	removed  hostile
	services [][]method
	calls    []string // of satl.Peer
	csr      []byte
}

func newAttack(t testing.TB) *attack {
	a := &attack{nodes: trio(t)}
	l := leader(t, a.nodes...)
	a.removed = addHostileWorker(t, l, "removed")
	if _, err := l.Control().RemoveNode(t.Context(), &api.RemoveNodeRequest{NodeID: a.removed.id, Force: true}); err != nil {
		t.Fatal(err)
	}
	a.services = methodsOf(t, l.m().servers.Managers)
	a.calls = slices.Sorted(maps.Keys(l.m().calls.Handlers))
	var err error
	if a.csr, _, err = ca.GenerateNewCSR(); err != nil {
		t.Fatal(err)
	}
	everywhere := replicas("everywhere", 0)
	everywhere.Mode = &api.ServiceSpec_Global{Global: &api.GlobalService{}}
	create(t, l, everywhere)
	return a
}

// words returns strings that mean something in the cluster: IDs, names and
// tokens.
func words(l *running) []string {
	words := []string{"removed", "unknown", "10.0.0.0/8", "127.0.0.1:1", "Raft", l.ClusterID(), clusterOf(l).RootCA.JoinTokens.Worker}
	l.Store().View(func(tx store.ReadTx) {
		nodes, _ := store.FindNodes(tx, store.All) // All is a selector that it knows
		for _, n := range nodes[:min(len(nodes), 9)] {
			words = append(words, n.ID)
		}
		tasks, _ := store.FindTasks(tx, store.All)
		for _, x := range tasks[:min(len(tasks), 9)] {
			words = append(words, x.ID, x.ServiceID)
		}
		networks, _ := store.FindNetworks(tx, store.All)
		for _, n := range networks {
			words = append(words, n.ID)
		}
	})
	return words
}

// sendRaw makes one call and waits for its first answer.
func sendRaw(ctx context.Context, conn *grpc.ClientConn, m method, call string, messages [][]byte) error {
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(ctx, nameKey, call), fuzzTimeout)
	defer cancel()
	stream, err := conn.NewStream(ctx, bothWays, m.name, grpc.ForceCodec(rawMessage{}))
	if err != nil {
		return err
	}
	for _, b := range messages {
		if stream.SendMsg(b) != nil {
			break // RecvMsg says why
		}
	}
	if err := stream.CloseSend(); err != nil {
		return err
	}
	return stream.RecvMsg(new([]byte))
}

// run makes the calls of one seed. It has its own worker, with a session and a
// task.
func (a *attack) run(t testing.TB, seed uint64) {
	t.Helper()
	// If the process dies, the test's own log is lost.
	fmt.Fprintf(os.Stderr, "FuzzPort: seed %d\n", seed)
	l := leader(t, a.nodes...)
	worker := addHostileWorker(t, l, "hostile-"+swarmid.NewID())
	var conns []*grpc.ClientConn
	for _, n := range a.nodes {
		as := dialAs(t, n, worker.certificate)
		conns = append(conns, dialAs(t, n), as, as, as, dialAs(t, n, a.removed.certificate))
	}
	id, err := session(t, conns[1], &api.SessionRequest{Description: description()})
	if err != nil {
		t.Fatal(err)
	}
	usual := map[string]string{"SessionID": id, "NodeID": worker.id, "Token": clusterOf(l).RootCA.JoinTokens.Worker}
	eventually(t, 10*time.Second, "a task on the worker", func() string {
		var own []*api.Task
		l.Store().View(func(tx store.ReadTx) { own, _ = store.FindTasks(tx, store.ByNodeID(worker.id)) })
		if len(own) == 0 {
			return "none"
		}
		usual["TaskID"] = own[0].ID
		return ""
	})
	random := generator{rand.New(rand.NewPCG(seed, 0)), words(l), usual, a.csr}
	places := make(chan struct{}, fuzzAtOnce)
	var wg sync.WaitGroup
	for range fuzzCalls {
		methods := a.services[random.IntN(len(a.services))]
		m, conn := methods[random.IntN(len(methods))], conns[random.IntN(len(conns))]
		var messages [][]byte
		var call string
		for range 1 + random.IntN(3)/2 {
			var b []byte
			b, call = random.write(m, a.calls)
			messages = append(messages, b)
		}
		places <- struct{}{}
		wg.Go(func() {
			defer func() { <-places }()
			// Most calls are refused, as they should be.
			if err := sendRaw(t.Context(), conn, m, call, messages); err != nil && strings.Contains(err.Error(), panicMessage) {
				t.Errorf("seed %d: %s %s: %v", seed, m.name, call, err)
			}
		})
	}
	wg.Wait()
}

// check fails the test unless every manager answers and accepts writes.
func (a *attack) check(t testing.TB) {
	t.Helper()
	leader(t, a.nodes...)
	for i, n := range a.nodes {
		s := create(t, n, onManagers(replicas(fmt.Sprint("check", i), 1)))
		awaitLive(t, n, s.ID, 1)
		if err := withLeader(func() error {
			_, err := n.Control().RemoveService(t.Context(), &api.RemoveServiceRequest{ServiceID: s.ID})
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}
}

// onManagers keeps a service's tasks off the hostile workers, which run none.
func onManagers(spec *api.ServiceSpec) *api.ServiceSpec {
	spec.Task.Placement = &api.Placement{Constraints: []string{"node.role==manager"}}
	return spec
}

// FuzzPort calls every method of the cluster's port with nearly valid messages:
// without a certificate, as a worker, and as a removed node. Afterwards all
// managers must still work, also under a new leader, which starts from what the
// calls left in the store.
func FuzzPort(f *testing.F) {
	testutil.Slow(f, "starts a cluster")
	a := newAttack(f)
	for seed := range uint64(3) {
		f.Add(seed)
	}
	f.Add(3 + testutil.Seed(f)) // the default seed is among those above
	f.Fuzz(func(t *testing.T, seed uint64) {
		a.run(t, seed)
		a.check(t)
	})
	l := leader(f, a.nodes...)
	if err := l.m().raft.StepDown(); err != nil {
		f.Fatal(err)
	}
	eventually(f, 20*time.Second, "another leader", func() string {
		if leader(f, a.nodes...) == l {
			return "still the same"
		}
		return ""
	})
	a.check(f)
}
