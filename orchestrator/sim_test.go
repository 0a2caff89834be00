// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/log"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/liveness"
	"satld/raft"
)

// sim is a simulated cluster in a synctest bubble.
type sim struct {
	t     *testing.T
	store *store.MemoryStore
	prop  *proposer
	rng   *rand.Rand

	period time.Duration // between full passes; 0 is the default

	mu     sync.Mutex
	script func(*api.Task) script
	begun  map[string]begun // what agents remember about tasks
	held   map[uint64]bool  // slots whose volumes cannot be used

	migrations       atomic.Pointer[migrations] // nil without a job
	lost             lostNodes
	stopOrchestrator func()
	warnings         atomic.Int32 // logged warnings
	parts            sync.WaitGroup
	watch            *watcher
}

type begun struct {
	script script
	at     time.Time // when the current step began
	told   time.Time // when it was told to stop
}

func TestMain(m *testing.M) {
	log.L.Logger.SetOutput(io.Discard) // SwarmKit's
	debug.SetGCPercent(1000)           // little of what is allocated stays
	m.Run()
}

// simulate runs a test in a bubble, with a cluster of nodes named n1, n2 and so
// on.
func simulate(t *testing.T, nodes int, run func(s *sim)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		p := &proposer{later: 300 * time.Millisecond}
		s := &sim{
			t: t, prop: p, script: good, begun: map[string]begun{},
			rng: rand.New(rand.NewPCG(1, 2)),
		}
		s.store = store.NewMemoryStore(p)
		p.store = s.store
		s.watch = newWatcher(s)
		p.commit = s.watch.check
		s.update(func(tx store.Tx) error {
			c := &api.Cluster{ID: "cluster", Spec: api.ClusterSpec{
				Annotations:   api.Annotations{Name: store.DefaultClusterName},
				Orchestration: api.OrchestrationConfig{TaskHistoryRetentionLimit: 5},
			}}
			if err := store.CreateCluster(tx, c); err != nil {
				return err
			}
			for i := range nodes {
				if err := store.CreateNode(tx, simNode(fmt.Sprint("n", i+1))); err != nil {
					return err
				}
			}
			return nil
		})
		ctx, cancel := context.WithCancel(context.Background())
		s.parts.Go(func() { s.allocate(ctx) })
		s.parts.Go(func() { s.agents(ctx) })
		s.startOrchestrator()
		defer func() {
			s.stopOrchestrator()
			cancel()
			s.parts.Wait()
			time.Sleep(time.Minute) // let writes of unknown outcome finish
			p.checkUnmodified(t)
			s.store.Close()
		}()
		synctest.Wait()
		run(s)
	})
}

func simNode(id string) *api.Node {
	return &api.Node{
		ID: id, Spec: api.NodeSpec{Annotations: api.Annotations{Name: id}, Availability: api.NodeAvailabilityActive},
		Status: api.NodeStatus{State: api.NodeStatus_READY},
		Description: &api.NodeDescription{
			Hostname: id, Platform: &api.Platform{Architecture: "x86_64", OS: "linux"},
			Resources: &api.Resources{NanoCPUs: 64e9, MemoryBytes: 64 << 30},
			Engine:    &api.EngineDescription{},
		},
	}
}

// simLogger returns a logger that is silent unless ORCHESTRATOR_LOG is set. It
// fails the test for records that must never be logged.
func (s *sim) simLogger() *slog.Logger {
	to := io.Discard
	level := slog.LevelWarn
	if os.Getenv("ORCHESTRATOR_LOG") != "" {
		to, level = os.Stderr, slog.LevelDebug
	}
	return slog.New(slog.NewTextHandler(to, &slog.HandlerOptions{Level: level, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.MessageKey && strings.HasSuffix(a.Value.String(), "; will retry") {
			s.t.Errorf("%s\n%s", a.Value, s.dump())
		}
		if a.Key == slog.LevelKey && a.Value.Any().(slog.Level) >= slog.LevelWarn {
			s.warnings.Add(1)
		}
		return a
	}}))
}

// startOrchestrator starts the term of a new leader with all its parts.
func (s *sim) startOrchestrator() {
	ctx, cancel := context.WithCancel(context.Background())
	var parts sync.WaitGroup
	parts.Go(func() { Schedule(ctx, s.store, noDeploys) })
	o := New(s.store, "", s.simLogger())
	o.Liveness = liveness.NewChecker(&s.lost)
	o.period = cmp.Or(s.period, o.period)
	parts.Go(func() { o.Run(ctx) })
	s.stopOrchestrator = sync.OnceFunc(func() {
		cancel()
		parts.Wait()
	})
}

// newLeader ends the current leader's term and starts another.
func (s *sim) newLeader() {
	s.stopOrchestrator()
	s.startOrchestrator()
}

// rarePasses starts a leader that makes a full pass only once a minute. Long simulations of one
// service would spend most of their time on these passes, and must not depend on them.
func (s *sim) rarePasses() {
	s.period = time.Minute
	s.newLeader()
}

// update retries a write until it commits, as clients and agents do.
func (s *sim) update(write func(tx store.Tx) error) {
	s.t.Helper()
	for {
		err := s.store.Update(write)
		if err == nil {
			return
		}
		if _, ok := err.(*raft.WriteError); !ok {
			s.t.Fatalf("write: %v", err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// tryUpdate writes once, for agents that will report again anyway.
func (s *sim) tryUpdate(write func(tx store.Tx) error) bool { return s.store.Update(write) == nil }
