// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/rpc"
	"satld/cluster/peers"
	"satld/internal/model/condition"
	"satld/network"
	"satld/traffic"
)

// fakeTraffic is a node's traffic table. It holds the node's own backend and
// those of other nodes.
type fakeTraffic struct {
	mu      sync.Mutex
	own     []traffic.Backend
	changed chan struct{}
	remote  []traffic.Backend
	set     chan struct{} // closed when remote changes
}

func newFakeTraffic() *fakeTraffic {
	return &fakeTraffic{changed: make(chan struct{}), set: make(chan struct{})}
}

func (f *fakeTraffic) LocalBackends() ([]traffic.Backend, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.own), f.changed
}

func (f *fakeTraffic) SetRemote(backends []traffic.Backend) {
	f.editRemote(func([]traffic.Backend) []traffic.Backend { return backends })
}

func (f *fakeTraffic) UpdateRemote(changed []traffic.Backend, gone []string) {
	replaced := slices.Clone(gone)
	for _, b := range changed {
		replaced = append(replaced, b.ContainerID)
	}
	f.editRemote(func(remote []traffic.Backend) []traffic.Backend {
		return append(slices.DeleteFunc(remote, func(b traffic.Backend) bool { return slices.Contains(replaced, b.ContainerID) }), changed...)
	})
}

// editRemote changes a copy of the backends of other nodes.
func (f *fakeTraffic) editRemote(edit func([]traffic.Backend) []traffic.Backend) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.remote = edit(slices.Clone(f.remote))
	close(f.set)
	f.set = make(chan struct{})
}

func (*fakeTraffic) Choice(string) (condition.Choice, bool)   { return condition.Choice{}, true }
func (*fakeTraffic) EngineLabels() map[string]string          { return map[string]string{} }
func (*fakeTraffic) PublishedOn() map[netip.Addr]bool         { return nil }
func (*fakeTraffic) SetRelays([]traffic.Relay)                {}
func (*fakeTraffic) Flush(context.Context) error              { return nil }
func (*fakeTraffic) FlushPorts(context.Context, string) error { return nil }
func (*fakeTraffic) Health() error                            { return nil }

// setServing changes the state of the node's own task.
func (f *fakeTraffic) setServing(taskID string, serving bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.own = []traffic.Backend{{TaskID: taskID, Serving: serving, Unhealthy: !serving, Process: true}}
	close(f.changed)
	f.changed = make(chan struct{})
}

// awaitRemote waits until the node knows that a task of another node serves, or
// that it does not. A last resort is not known to serve.
func (f *fakeTraffic) awaitRemote(taskID string, serving bool, within time.Duration) bool {
	deadline := time.After(within)
	for {
		f.mu.Lock()
		found := slices.ContainsFunc(f.remote, func(b traffic.Backend) bool {
			return b.TaskID == taskID && (b.Serving && !b.Standing().Reach.Silent()) == serving
		})
		set := f.set
		f.mu.Unlock()
		if found {
			return true
		}
		select {
		case <-set:
		case <-deadline:
			return false
		}
	}
}

// askEvery returns settings with which nodes ask each other that often.
func askEvery(every time.Duration) peers.Settings {
	s := peers.DefaultSettings()
	s.Interval = every
	return s
}

// pair starts a manager and a worker with a task that publishes a port, and
// returns their traffic tables. The nodes only report, and do not ask each
// other.
func pair(t testing.TB) (manager, worker *fakeTraffic, taskID string) {
	t.Helper()
	manager, worker = newFakeTraffic(), newFakeTraffic()
	a := startNode(t, stateDir(t), newFake(), func(c *Config) { c.Traffic, c.NodeHealth = manager, askEvery(time.Hour) })
	b := startNode(t, stateDir(t), newFake(), func(c *Config) { c.Traffic, c.NodeHealth = worker, askEvery(time.Hour) })
	join(t, b, a, api.NodeRoleWorker)
	return manager, worker, publisher(t, a, b)
}

// publisher starts a task on a node, of a service that publishes a port.
func publisher(t testing.TB, manager, on *running) (taskID string) {
	t.Helper()
	spec := replicas("web", 1, &api.PortConfig{Protocol: api.ProtocolTCP, TargetPort: 80, PublishedPort: 8080})
	spec.Task.Placement = &api.Placement{Constraints: []string{"node.id==" + on.NodeID()}}
	s := create(t, manager, spec)
	eventually(t, 20*time.Second, "the task runs", func() string {
		all := tasks(manager, s.ID)
		for _, task := range all {
			if task.Status.State == api.TaskStateRunning && task.NodeID == on.NodeID() {
				taskID = task.ID
				return ""
			}
		}
		return fmt.Sprint(all)
	})
	return taskID
}

// After a restore, a worker's index is higher than any manager's. Only a majority can confirm that.
func TestReaderAheadOfTheLog(t *testing.T) {
	t.Parallel()
	start := func() *running {
		return startNode(t, stateDir(t), newFake(), func(c *Config) { c.Traffic = newFakeTraffic() })
	}
	a, b, w := start(), start(), start()
	join(t, b, a, api.NodeRoleManager)
	join(t, w, a, api.NodeRoleWorker)
	read := func(from *running, minIndex uint64) (part peers.Part[peers.Item], err error) {
		err = w.m().conns.CallManager(t.Context(), from.AdvertiseAddr(), rpc.CallGetChanges, peers.Request{MinIndex: minIndex}, &part)
		return part, err
	}
	const ahead = 1 << 40
	for _, manager := range []*running{a, b} {
		eventually(t, 20*time.Second, "a confirmed manager answers", func() string {
			if part, err := read(manager, ahead); err != nil || part.Index == 0 {
				return fmt.Sprintf("index %d, error %v", part.Index, err)
			}
			return ""
		})
	}
	if err := b.stop(); err != nil {
		t.Fatal(err)
	}
	eventually(t, 20*time.Second, "a manager without a majority refuses", func() string {
		if _, err := read(a, ahead); status.Code(err) != codes.FailedPrecondition {
			return fmt.Sprint("error ", err)
		}
		return ""
	})
	if _, err := read(a, 1); err != nil {
		t.Errorf("it also refuses a reader that is behind: %v", err)
	}
}

// A worker asks the other nodes itself. If one does not answer, the worker
// uses its tasks only as a last resort, even if the manager gets that node's reports: here it
// is the manager.
func TestWorkerCutOff(t *testing.T) {
	t.Parallel()
	manager, worker := newFakeTraffic(), newFakeTraffic()
	a := startNode(t, stateDir(t), newFake(), func(c *Config) { c.Traffic, c.NodeHealth = manager, askEvery(time.Hour) })
	b := startNode(t, stateDir(t), newFake(), func(c *Config) { c.Traffic, c.NodeHealth = worker, askEvery(50*time.Millisecond) })
	join(t, b, a, api.NodeRoleWorker)
	task := publisher(t, a, a)
	manager.setServing(task, true)
	passes := func() string {
		if v := b.Verdict(task); v != peers.Passes {
			return fmt.Sprintf("the verdict is %q", v)
		}
		return ""
	}
	eventually(t, 20*time.Second, "the worker is answered", passes)
	// The report may be ahead of the worker's directory, where a task that still starts does not serve.
	if !worker.awaitRemote(task, true, 20*time.Second) {
		t.Fatal("the worker sends no traffic to a node that answers")
	}

	conn, err := b.m().conns.ToNode(a.NodeID(), a.AdvertiseAddr())
	if err != nil {
		t.Fatal(err)
	}
	conn.Close() // and the node keeps it, so that calls fail
	if !worker.awaitRemote(task, false, 20*time.Second) {
		t.Error("the worker relies on a node that does not answer")
	}
	if v := b.Verdict(task); v != peers.Silent {
		t.Errorf("the verdict is %q", v)
	}
	b.m().conns.KeepNodes(nil)
	eventually(t, 20*time.Second, "it is answered again", passes)
	if !worker.awaitRemote(task, true, 20*time.Second) {
		t.Error("the worker sends no traffic to a node that answers again")
	}
}

// A node reports each change of its serving tasks to the manager without being
// asked.
func TestReportToManager(t *testing.T) {
	t.Parallel()
	manager, worker, task := pair(t)
	for i := range 20 {
		serving := i%2 == 1
		worker.setServing(task, serving)
		if !manager.awaitRemote(task, serving, 20*time.Second) {
			t.Fatalf("change %d was not reported", i)
		}
	}
	manager.mu.Lock()
	m := manager.remote[0]
	manager.mu.Unlock()
	if len(m.Endpoints) != 1 || !network.DefaultOverlayPool.Contains(m.Endpoints[0].Addr) || m.Endpoints[0].Addr == (netip.Addr{}) ||
		len(m.Ports) != 1 || m.ServiceName != "web" || !strings.HasPrefix(m.Name, "web.1.") {
		t.Errorf("%+v", m)
	}
}

// BenchmarkReportToManager measures the time from a change of the serving tasks
// on a node until a manager knows it. It should take less than 250 ms.
func BenchmarkReportToManager(b *testing.B) {
	manager, worker, task := pair(b)
	var took []time.Duration
	serving := false
	for b.Loop() {
		begun := time.Now()
		worker.setServing(task, serving)
		if !manager.awaitRemote(task, serving, 20*time.Second) {
			b.Fatal("the change was not reported")
		}
		took = append(took, time.Since(begun))
		serving = !serving
	}
	slices.Sort(took)
	b.ReportMetric(float64(took[len(took)/2])/1e6, "p50-ms")
	b.ReportMetric(float64(took[len(took)*99/100])/1e6, "p99-ms")
	b.ReportMetric(float64(took[len(took)-1])/1e6, "max-ms")
}
