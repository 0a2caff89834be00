// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/moby/swarmkit/v2/agent/exec"
	"github.com/moby/swarmkit/v2/api"

	"satld/executor/internal/record"
	"satld/test/testutil"
)

// stallable is a node whose disk hangs while the gate is closed.
type stallable struct {
	*bench
	disk testutil.Gate
}

func newStallable(t *testing.T, with ...func(*bench)) *stallable {
	s := &stallable{}
	s.bench = newBench(t, append(with, func(b *bench) {
		b.write = func(dir string, r Record) error {
			s.disk.Pass()
			return record.Save(dir, r)
		}
	})...)
	return s
}

// onDisk returns the container's record as the next daemon would find it.
func (s *stallable) onDisk(t *testing.T) Record {
	t.Helper()
	records, _, _, err := record.LoadAll(filepath.Join(s.dir, "executor"))
	if err != nil || len(records) != 1 {
		t.Fatalf("records on disk: %+v, %v; want one", records, err)
	}
	return records[0]
}

// While the disk hangs, an unhealthy task is withdrawn at once but stopped only
// after that is recorded. Otherwise, if the daemon is killed in between, the
// end of the task would look like a success.
func TestVerdictOnAStalledDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStallable(t)
		defer s.close()
		var bad atomic.Bool
		s.rt.probe = func(string) (int, string) {
			if bad.Load() {
				return 7, "gone"
			}
			return 0, ""
		}
		_, c := running(t, s.bench, everySecond(3), nil)
		synctest.Wait()
		goOn := s.disk.Close()
		bad.Store(true)
		ended := make(chan error, 1)
		go func() { ended <- c.Wait(t.Context()) }()
		time.Sleep(3*time.Second + time.Millisecond)
		synctest.Wait()
		if s.traffic.serving(taskContainerID("task1")) || s.j.at("withdraw") < 0 {
			t.Errorf("the unhealthy task was not withdrawn: %q", s.j.all())
		}
		time.Sleep(time.Minute)
		if s.j.at("kill 15") >= 0 {
			t.Error("the task was stopped before the reason was recorded")
		}
		if r := s.onDisk(t); r.State != Running || r.Phase != record.PhaseServing {
			t.Errorf("the record was written although the disk hangs: %+v", r)
		}
		goOn()
		if err := <-ended; !failedForHealth(err) {
			t.Errorf("Wait returned unexpected error %v", err)
		}
		synctest.Wait()
		if r := s.onDisk(t); r.State != Exited || r.Failure() == "" || r.ExitCode != 0 {
			t.Errorf("wrong record on disk: %+v", r)
		}
	})
}

// No other withdrawal waits for the disk either.
func TestTrafficOnAStalledDisk(t *testing.T) {
	unready := func(task *api.Task) *api.Task {
		task = task.Copy()
		task.Annotations.Labels = map[string]string{record.LabelReady: "false"}
		return task
	}
	for _, tc := range []struct {
		name string
		do   func(s *stallable, task *api.Task, c exec.Controller) error
	}{
		{"set to not ready by an operator", func(s *stallable, task *api.Task, c exec.Controller) error {
			return c.(interface {
				Update(context.Context, *api.Task) error
			}).Update(context.Background(), unready(task))
		}},
		{"shutdown", func(s *stallable, _ *api.Task, c exec.Controller) error {
			go c.Shutdown(context.Background())
			return nil
		}},
		{"removal", func(s *stallable, _ *api.Task, c exec.Controller) error {
			go c.Remove(context.Background())
			return nil
		}},
		{"kill", func(s *stallable, _ *api.Task, c exec.Controller) error {
			return s.node.Kill(context.Background(), taskContainerID("task1"), "")
		}},
		{"its end", func(s *stallable, _ *api.Task, c exec.Controller) error {
			s.rt.end(taskContainerID("task1"), 1)
			return c.Wait(context.Background())
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStallable(t)
				defer s.close()
				task, c := running(t, s.bench, nil, nil)
				synctest.Wait()
				goOn := s.disk.Close()
				done := make(chan error, 1)
				go func() { done <- tc.do(s, task, c) }()
				time.Sleep(2 * time.Second)
				synctest.Wait()
				if s.traffic.serving(taskContainerID("task1")) {
					t.Errorf("the task still serves: %q", s.j.all())
				}
				select {
				case <-done:
				default:
					t.Error("the call waits for the disk")
				}
				goOn()
				time.Sleep(time.Minute) // until every stop has ended
			})
		})
	}
}

// While a container is created on a disk that hangs, the node still lists the others, and the new
// container cannot be started.
func TestCreateOnAStalledDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStallable(t)
		defer s.close()
		running(t, s.bench, nil, nil)
		synctest.Wait()
		goOn := s.disk.Close()
		type made struct {
			id  string
			err error
		}
		create := make(chan made, 1)
		go func() {
			id, _, err := s.node.Create(t.Context(), CreateRequest{Name: "tool", Config: &container.Config{Image: "app:1"}})
			create <- made{id, err}
		}()
		synctest.Wait()
		if n := len(s.node.List()); n != 2 {
			t.Errorf("List returned %d containers, want 2", n)
		}
		if c, err := s.node.Get("web"); err != nil || c.State != Running {
			t.Errorf("Get of a running container = %+v, %v", c, err)
		}
		if _, _, err := s.node.Create(t.Context(), CreateRequest{Name: "tool", Config: &container.Config{Image: "app:1"}}); !cerrdefs.IsConflict(err) {
			t.Errorf("a second Create with the same name: unexpected error %v", err)
		}
		before := len(s.j.all())
		started := make(chan error, 1)
		go func() { started <- s.node.Start(t.Context(), "tool") }()
		synctest.Wait()
		if got := s.j.after(before); len(got) > 0 {
			t.Errorf("the container was started before it was recorded: %q", got)
		}
		goOn()
		if c := <-create; c.err != nil {
			t.Error(c.err)
		}
		if err := <-started; err != nil {
			t.Error(err)
		}
	})
}

// goneRuntime reports that a process is gone before it knows the exit status.
type goneRuntime struct {
	*fakeRuntime
	gone chan struct{}
}

func (f *goneRuntime) AwaitGone(ctx context.Context, _ string) error {
	select {
	case <-f.gone:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// A process that is gone gets no traffic, even before its exit status is known.
func TestGoneProcessIsWithdrawn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		rt := &goneRuntime{b.rt, make(chan struct{})}
		b.node.taskExecutor.supervisor.runtime = rt
		_, c := running(t, b, nil, nil)
		synctest.Wait()
		close(rt.gone)
		synctest.Wait()
		if b.traffic.serving(taskContainerID("task1")) || b.j.at("remove") < 0 {
			t.Errorf("the task still serves: %q", b.j.all())
		}
		b.rt.end(taskContainerID("task1"), 3)
		if err := c.Wait(t.Context()); err == nil {
			t.Error("a task that exited with 3 did not fail")
		}
	})
}
