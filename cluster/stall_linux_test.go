// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"golang.org/x/sys/unix"

	"satld/test/testutil"
)

// stallingDisk is a file system whose writes can be paused.
func stallingDisk(t *testing.T) (dir string, stall, resume func()) {
	t.Helper()
	if !testutil.Privileged() {
		t.Skip("needs root to mount a file system")
	}
	disk := filepath.Join(testutil.MemDir(t), "disk")
	dir = t.TempDir()
	tool := func(argv ...string) {
		t.Helper()
		if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
			t.Skipf("SKIPPED: %s: %v %s", argv[0], err, out)
		}
	}
	if err := os.WriteFile(disk, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(disk, 64<<20); err != nil {
		t.Fatal(err)
	}
	tool("mkfs.ext4", "-q", "-F", disk)
	tool("mount", "-o", "loop", disk, dir)
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Errorf("unmount %s: %v", dir, err)
		}
	})
	stalled := false
	stall = func() { t.Helper(); tool("fsfreeze", "--freeze", dir); stalled = true }
	resume = func() {
		if stalled {
			stalled = false
			tool("fsfreeze", "--unfreeze", dir)
		}
	}
	t.Cleanup(resume)
	return dir, stall, resume
}

// The leader's disk hangs for longer than a write may take. Once it works
// again, the store gets what happened to tasks in the meantime.
func TestStalledDisk(t *testing.T) {
	t.Parallel()
	disk, stall, resume := stallingDisk(t)
	var logged testutil.Buffer
	n := startNode(t, filepath.Join(disk, "state"), newFake(), func(c *Config) {
		c.proposeTimeout = 3 * time.Second // also of the writes before the stall
		c.Logger = slog.New(slog.NewTextHandler(&logged, nil))
	})
	f, fail := newFake(), make(chan struct{})
	f.wait = func(ctx context.Context, x *api.Task) error {
		select {
		case <-fail:
			f.count("status")
			return errFake
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	worker := startNode(t, stateDir(t), f, nil)
	join(t, worker, n, api.NodeRoleWorker)
	spec := replicas("web", 2)
	spec.Task.Placement = &api.Placement{Constraints: []string{"node.role==worker"}}
	spec.Task.Restart = &api.RestartPolicy{Condition: api.RestartOnNone}
	s := create(t, n, spec)
	awaitLive(t, n, s.ID, 2)
	stall()
	defer resume()     // before the nodes stop
	fail <- struct{}{} // the write of this one is in the log, and waits
	logged.Await(t, "write to cluster store timed out")
	fail <- struct{}{} // there is none of this one
	eventually(t, 10*time.Second, "the worker has seen both ends", func() string {
		if n := f.called("status"); n < 2 {
			return fmt.Sprint(n)
		}
		return ""
	})
	resume()
	eventually(t, 60*time.Second, "both ends are known", func() string {
		for _, x := range tasks(n, s.ID) {
			if x.Status.State != api.TaskStateFailed {
				return fmt.Sprint(x.Status)
			}
		}
		return ""
	})
	for _, x := range tasks(n, s.ID) {
		if x.Status.Err != errFake.Error() {
			t.Errorf("%v", x.Status)
		}
	}
}
