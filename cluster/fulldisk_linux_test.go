// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/test/testutil"
)

// smallDisk returns the path of a file system of a few MiB, and a function that
// fills it.
func smallDisk(t *testing.T) (dir string, fill func()) {
	t.Helper()
	if !testutil.Privileged() {
		t.Skip("needs root to mount a small file system")
	}
	dir = t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=16m"); err != nil {
		t.Skipf("cannot mount a tmpfs: %v", err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Errorf("unmount %s: %v", dir, err)
		}
	})
	return dir, func() {
		f, err := os.OpenFile(filepath.Join(dir, "ballast"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		for size := 64 << 10; size > 0; {
			if _, err := f.Write(make([]byte, size)); err != nil {
				size /= 2
			}
		}
	}
}

// A manager whose disk is full forwards writes to the leader, and reads their
// results there, even if it was the leader itself and knows no other since.
func TestFullDiskForwards(t *testing.T) {
	t.Parallel()
	for place, name := range []string{"led", "followed"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			disk, fill := smallDisk(t)
			var nodes []*running
			for i := range 3 {
				dir := stateDir(t)
				if i == place {
					dir = filepath.Join(disk, "state")
				}
				nodes = append(nodes, startNode(t, dir, newFake(), nil))
				if i > 0 {
					join(t, nodes[i], nodes[0], api.NodeRoleManager)
				}
			}
			full, other := nodes[place], nodes[2]
			for i := 0; full.m().raft.StorageError() == nil; i++ {
				if i == 1000 {
					t.Fatal("the disk never became full")
				}
				fill() // again: files that were compacted left room
				spec := replicas(fmt.Sprint("ballast", i), 0)
				spec.Annotations.Labels = map[string]string{"pad": strings.Repeat("x", 64<<10)}
				if _, err := other.Control().CreateService(t.Context(), &api.CreateServiceRequest{Spec: spec}); err != nil && status.Code(err) != codes.Unavailable {
					t.Fatal(err)
				}
			}
			var id string
			attempt := 0
			eventually(t, 30*time.Second, "a write through the manager", func() string {
				attempt++ // of one whose outcome is unknown the name may be taken
				r, err := full.Control().CreateService(t.Context(), &api.CreateServiceRequest{Spec: replicas(fmt.Sprint("web", attempt), 0)})
				if err != nil {
					return err.Error()
				}
				id = r.Service.ID
				return ""
			})
			eventually(t, 30*time.Second, "it is read there", func() string {
				_, err := full.Control().GetService(t.Context(), &api.GetServiceRequest{ServiceID: id})
				if err != nil {
					return err.Error()
				}
				return ""
			})
			if service(full, id) != nil || full.m().raft.StorageError() == nil {
				t.Error("the disk was not full: the test proves nothing")
			}
		})
	}
}

// The agent of a worker needs no room on its disk.
func TestAgentOnFullDisk(t *testing.T) {
	t.Parallel()
	disk, fill := smallDisk(t)
	manager := startNode(t, stateDir(t), newFake(), nil)
	f := newFake()
	worker := startNode(t, filepath.Join(disk, "state"), f, nil)
	join(t, worker, manager, api.NodeRoleWorker)
	fill()
	const count = 4
	spec := replicas("web", count)
	spec.Task.Placement = &api.Placement{Constraints: []string{"node.id==" + worker.NodeID()}}
	spec.Task.GetContainer().Env = []string{"PAD=" + strings.Repeat("x", 256<<10)}
	s := create(t, manager, spec)
	eventually(t, 30*time.Second, "all tasks run", func() string {
		if n := len(live(manager, s.ID)); n != count {
			return fmt.Sprint(n, " run")
		}
		return ""
	})
}
