// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/agent/configs"
	"github.com/moby/swarmkit/v2/agent/exec"
	"github.com/moby/swarmkit/v2/agent/secrets"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/internal/model/condition"
	"satld/raft"
	"satld/test/testutil"
)

// fakeExecutor runs nothing: its tasks are RUNNING until they are stopped. It
// counts the operations.
type fakeExecutor struct {
	start func(ctx context.Context, t *api.Task) error // nil: at once
	wait  func(ctx context.Context, t *api.Task) error // nil: until the end

	mu    sync.Mutex
	calls map[string]int // operation -> count
	stops map[string]chan struct{}
	tasks map[string]bool // that are not removed yet
}

func newFake() *fakeExecutor {
	return &fakeExecutor{calls: map[string]int{}, stops: map[string]chan struct{}{}, tasks: map[string]bool{}}
}

// nextFake returns the executor of a node's next daemon, which finds the tasks of the last one.
func nextFake(last *running) *fakeExecutor {
	next, f := newFake(), last.cfg.Executor.(*fakeExecutor)
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.Copy(next.tasks, f.tasks)
	return next
}

func (f *fakeExecutor) Sweep(assigned func(taskID string) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for id := range f.tasks {
		if !assigned(id) {
			delete(f.tasks, id)
			f.calls["shutdown"]++
			f.calls["remove"]++
		}
	}
}

func (f *fakeExecutor) count(op string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls[op]++
}

func (f *fakeExecutor) called(op string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.calls[op]
}

// counts returns how often each operation was called.
func (f *fakeExecutor) counts() map[string]int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.calls)
}

func (f *fakeExecutor) stopOf(id string) chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.stops[id] == nil {
		f.stops[id] = make(chan struct{})
	}
	return f.stops[id]
}

func (f *fakeExecutor) Describe(context.Context) (*api.NodeDescription, error) {
	return &api.NodeDescription{
		Hostname:  "described",
		Platform:  &api.Platform{Architecture: "x86_64", OS: "linux"},
		Resources: &api.Resources{NanoCPUs: 2e9, MemoryBytes: 2 << 30},
		Engine: &api.EngineDescription{
			EngineVersion: "test", Plugins: []api.PluginDescription{{Type: "Network", Name: "bridge"}, {Type: "Network", Name: "overlay"}},
		},
	}, nil
}
func (f *fakeExecutor) Configure(context.Context, *api.Node) error         { return nil }
func (f *fakeExecutor) SetNetworkBootstrapKeys([]*api.EncryptionKey) error { return nil }
func (f *fakeExecutor) Secrets() exec.SecretsManager                       { return secrets.NewManager() }
func (f *fakeExecutor) Configs() exec.ConfigsManager                       { return configs.NewManager() }
func (f *fakeExecutor) BindSources() map[string][]string                   { return nil }
func (f *fakeExecutor) Controller(t *api.Task) (exec.Controller, error) {
	f.count("controller")
	f.mu.Lock()
	defer f.mu.Unlock()
	f.tasks[t.ID] = true
	return &fakeController{f: f, t: t}, nil
}

type fakeController struct {
	f    *fakeExecutor
	t    *api.Task
	once sync.Once
}

func (c *fakeController) Update(context.Context, *api.Task) error { return nil }
func (c *fakeController) Prepare(context.Context) error           { c.f.count("prepare"); return nil }
func (c *fakeController) Start(ctx context.Context) error {
	c.f.count("start")
	if c.f.start != nil {
		return c.f.start(ctx, c.t)
	}
	return nil
}
func (c *fakeController) Wait(ctx context.Context) error {
	c.f.count("wait")
	if c.f.wait != nil {
		return c.f.wait(ctx, c.t)
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-c.f.stopOf(c.t.ID):
		return nil
	}
}
func (c *fakeController) Shutdown(context.Context) error {
	c.f.count("shutdown")
	c.once.Do(func() { close(c.f.stopOf(c.t.ID)) })
	return nil
}
func (c *fakeController) Terminate(context.Context) error { c.f.count("terminate"); return nil }
func (c *fakeController) Close() error                    { return nil }

func (c *fakeController) Remove(context.Context) error {
	c.f.mu.Lock()
	defer c.f.mu.Unlock()
	delete(c.f.tasks, c.t.ID)
	c.f.calls["remove"]++
	return nil
}

func (*fakeController) ContainerStatus(context.Context) (*api.ContainerStatus, error) {
	return nil, nil
}

func (*fakeController) Condition(api.TaskState) (condition.Condition, string, <-chan struct{}) {
	return condition.Condition{}, "", nil
}

func (*fakeController) Logs(context.Context, exec.LogPublisher, api.LogSubscriptionOptions) error {
	return nil
}

// testLogger is silent unless CLUSTER_LOG is set to debug or trace.
func testLogger() *slog.Logger {
	switch os.Getenv("CLUSTER_LOG") {
	case "debug":
		return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
	case "trace":
		return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug - 4}))
	}
	return slog.New(slog.DiscardHandler)
}

// running is a node under test and the end of its Run.
type running struct {
	*Node
	stop func() error // ends Run and returns its error; idempotent
}

// m returns the node's current membership.
func (r *running) m() *membership { return r.current.Load() }

// startNode opens and runs a node in dir and waits until it is ready.
func startNode(t testing.TB, dir string, f Executor, change func(*Config)) *running {
	t.Helper()
	cfg := Config{StateDir: dir, ListenAddr: "127.0.0.1:0", Hostname: "host", Executor: f, Logger: testLogger()}
	if change != nil {
		change(&cfg)
	}
	r := run(t, cfg)
	rctx, rcancel := context.WithTimeout(t.Context(), testutil.Scaled(20*time.Second))
	defer rcancel()
	if err := r.Ready(rctx); err != nil {
		t.Fatalf("not ready: %v", err)
	}
	return r
}

// open opens a node, with fakes for the required parts that the test has left out.
func open(t testing.TB, cfg Config) (*Node, error) {
	if cfg.Traffic == nil {
		cfg.Traffic = newFakeTraffic()
	}
	if cfg.Health == nil {
		cfg.Health = func(string) any { return nil }
	}
	if cfg.NodeAPI == nil {
		cfg.NodeAPI = http.NotFoundHandler()
	}
	if cfg.CopyImage == nil {
		cfg.CopyImage = func(context.Context, string, string) error { return errors.ErrUnsupported }
	}
	return Open(t.Context(), cfg)
}

// run opens and runs a node until the end of the test, or its stop.
func run(t testing.TB, cfg Config) *running {
	t.Helper()
	n, err := open(t, cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	r := &running{Node: n, stop: sync.OnceValue(func() error { cancel(); return <-done })}
	t.Cleanup(func() { r.stop() })
	return r
}

// eventually polls the condition, which returns "" once it holds.
func eventually(t testing.TB, within time.Duration, what string, holds func() string) {
	t.Helper()
	begun := time.Now()
	for {
		why := holds()
		if why == "" {
			return
		}
		if testutil.Expired(begun, within) {
			t.Fatalf("%s: not within %v: %s", what, within, why)
		}
		time.Sleep(min(max(time.Since(begun)/20, 2*time.Millisecond), 20*time.Millisecond))
	}
}

// freeAddr returns an address on which nothing listens.
func freeAddr(t testing.TB) string { return fmt.Sprint("127.0.0.1:", testutil.FreePort(t)) }

// awaitClosed returns addr once its closed listener is gone. A child process of another test has a
// copy of the socket until it has started its program.
func awaitClosed(t testing.TB, addr string) string {
	t.Helper()
	eventually(t, 10*time.Second, "nothing listens on "+addr, func() string {
		c, err := net.Dial("tcp", addr)
		if err != nil {
			return ""
		}
		c.Close()
		return "it accepts connections"
	})
	return addr
}

func replicas(name string, n uint64, ports ...*api.PortConfig) *api.ServiceSpec {
	return &api.ServiceSpec{
		Annotations: api.Annotations{Name: name},
		Task: api.TaskSpec{
			Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{Image: "image"}},
			Restart: &api.RestartPolicy{Condition: api.RestartOnAny},
		},
		Mode:     &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: n}},
		Endpoint: &api.EndpointSpec{Ports: ports},
	}
}

func create(t testing.TB, n *running, spec *api.ServiceSpec) *api.Service {
	t.Helper()
	for unknown := 0; ; unknown++ {
		var r *api.CreateServiceResponse
		err := withLeader(func() (err error) {
			r, err = n.Control().CreateService(t.Context(), &api.CreateServiceRequest{Spec: spec})
			return err
		})
		switch {
		case err == nil:
			return r.Service
		case unknown > 0 && status.Code(err) == codes.AlreadyExists:
			var found []*api.Service
			eventually(t, 10*time.Second, "the node has the service", func() string {
				n.Store().View(func(tx store.ReadTx) { found, err = store.FindServices(tx, store.ByName(spec.Annotations.Name)) })
				if len(found) == 0 {
					return fmt.Sprint("not yet: ", err)
				}
				return ""
			})
			return found[0]
		case unknown == 3 || !strings.Contains(err.Error(), raft.ErrUnknown.Error()): // a leader that stalls for a second loses its office
			t.Fatal(err)
		}
	}
}

// withLeader repeats a call until there is a leader to answer it.
func withLeader(do func() error) error {
	for begun := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		if err := do(); !leaderless(err) || testutil.Expired(begun, 10*time.Second) {
			return err
		}
	}
}

// leaderless reports whether a call was refused because there was no leader, or
// another one by then. That happens on an overloaded machine. Nothing was
// written.
func leaderless(err error) bool {
	return err != nil && (strings.Contains(err.Error(), "has no leader") || strings.Contains(err.Error(), raft.ErrNotLeader.Error()))
}

func service(n *running, id string) (s *api.Service) {
	n.Store().View(func(tx store.ReadTx) { s = store.GetService(tx, id) })
	return s
}

func tasks(n *running, service string) (out []*api.Task) {
	n.Store().View(func(tx store.ReadTx) { out, _ = store.FindTasks(tx, store.ByServiceID(service)) })
	return out
}

// live returns the tasks of a service that are RUNNING and should be.
func live(n *running, service string) (out []*api.Task) {
	for _, t := range tasks(n, service) {
		if t.Status.State == api.TaskStateRunning && t.DesiredState == api.TaskStateRunning {
			out = append(out, t)
		}
	}
	return out
}

func awaitLive(t testing.TB, n *running, service string, want int) []*api.Task {
	t.Helper()
	var got []*api.Task
	eventually(t, 10*time.Second, "tasks run", func() string {
		got = live(n, service)
		if len(got) == want {
			return ""
		}
		why := fmt.Sprintf("%d run; ", len(got))
		for _, x := range tasks(n, service) {
			why += x.ID[:6] + " " + x.Status.State.String() + "/" + x.DesiredState.String() + " " + x.Status.Message + " " + x.Status.Err + "; "
		}
		return why
	})
	return got
}

var errFake = errors.New("it broke")

func stateDir(t testing.TB) string { return filepath.Join(testutil.MemDir(t), "state") }
