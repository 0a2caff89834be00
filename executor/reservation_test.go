// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/go-connections/nat"

	"satld/executor/internal/record"
	"satld/test/testutil"
	"satld/traffic/redirect"
)

// publisher creates a container that publishes its port 80 as hostPort, or as
// any free port if hostPort is "".
func publisher(t *testing.T, b *bench, name, hostPort string) (id string) {
	t.Helper()
	id, _, err := b.node.Create(t.Context(), CreateRequest{
		Name: name, Config: &container.Config{Image: "app:1"},
		HostConfig: &container.HostConfig{PortBindings: nat.PortMap{"80/tcp": {{HostPort: hostPort}}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return id
}

// As in Docker, a published port is reserved while its container runs. Another
// container with the same port can be created, and can start once the first one
// has ended.
func TestPublishedPortIsReservedWhileItsContainerRuns(t *testing.T) {
	port := fmt.Sprint(testutil.FreePort(t))
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		first, second := publisher(t, b, "first", port), publisher(t, b, "second", port)
		refused := func(id string) {
			t.Helper()
			err := b.node.Start(t.Context(), id)
			if want := fmt.Sprintf("Bind for 0.0.0.0:%s failed: port is already allocated", port); err == nil || !strings.HasSuffix(err.Error(), want) {
				t.Errorf("start: %v, want %s", err, want)
			}
			if cerrdefs.IsConflict(err) || cerrdefs.IsInvalidArgument(err) {
				t.Errorf("%v is not shown as an internal error", err)
			}
			if s := mustGet(t, b, id); s.State.Live() || len(s.Ports) != 0 || s.Error == "" {
				t.Errorf("after a refused start: %v, ports %v, error %q", s.State, s.Ports, s.Error)
			}
		}
		started := func(id string) {
			t.Helper()
			if err := b.node.Start(t.Context(), id); err != nil {
				t.Fatal(err)
			}
			if s := mustGet(t, b, id); len(s.Ports) != 1 || strconv.Itoa(int(s.Ports[0].Published)) != port {
				t.Errorf("ports %v", s.Ports)
			}
		}
		started(first)
		refused(second)
		b.close()
		b.open() // the next daemon keeps the reservation
		defer b.close()
		refused(second)
		if err := b.node.Stop(t.Context(), first, nil, ""); err != nil {
			t.Fatal(err)
		}
		started(second)
		refused(first)
		b.rt.end(second, 1)
		synctest.Wait()
		started(first)
	})
}

// If several containers start at the same time, only one gets the port.
func TestPublishedPortIsReservedAtomically(t *testing.T) {
	port := fmt.Sprint(testutil.FreePort(t))
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		var wg sync.WaitGroup
		var started atomic.Int32
		for i := range 20 {
			id := publisher(t, b, fmt.Sprintf("c%d", i), port)
			wg.Go(func() {
				if b.node.Start(t.Context(), id) == nil {
					started.Add(1)
				}
			})
		}
		wg.Wait()
		if n := started.Load(); n != 1 {
			t.Errorf("%d containers have the port", n)
		}
	})
}

// A failed start releases its ports, and so does one interrupted by the end of
// the daemon.
func TestPublishedPortIsFreeAfterAFailedStart(t *testing.T) {
	port := fmt.Sprint(testutil.FreePort(t))
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		first, second := publisher(t, b, "first", port), publisher(t, b, "second", port)
		b.rt.failCreate = errors.New("no memory")
		if err := b.node.Start(t.Context(), first); err == nil {
			t.Fatal("the start succeeded")
		}
		b.rt.failCreate = nil
		if err := b.node.Start(t.Context(), second); err != nil {
			t.Fatal(err)
		}
		if err := b.node.Stop(t.Context(), second, nil, ""); err != nil {
			t.Fatal(err)
		}
		b.close()
		cut := b.record(first)
		cut.Ports = []redirect.Port{{Proto: "tcp", Published: mustPort(t, port), Target: 80}}
		if err := record.Save(b.dir+"/executor", cut); err != nil {
			t.Fatal(err)
		}
		b.open()
		defer b.close()
		if err := b.node.Start(t.Context(), second); err != nil {
			t.Error(err)
		}
	})
}

func mustPort(t *testing.T, text string) uint16 {
	t.Helper()
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		t.Fatal(err)
	}
	return uint16(n)
}

// Containers that publish on any free port get different ones.
func TestPickedPortsDiffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		seen := map[uint16]bool{}
		for _, name := range []string{"first", "second"} {
			id := publisher(t, b, name, "")
			if err := b.node.Start(t.Context(), id); err != nil {
				t.Fatal(err)
			}
			seen[mustGet(t, b, id).Ports[0].Published] = true
		}
		if len(seen) != 2 {
			t.Errorf("picked ports %v, want two different ones", seen)
		}
	})
}

// Of two concurrent renames to the same name, only one succeeds.
func TestConcurrentRenames(t *testing.T) {
	b := newBench(t)
	defer b.close()
	ids := []string{publisher(t, b, "first", ""), publisher(t, b, "second", "")}
	for i := range 1000 {
		var wg sync.WaitGroup
		var renamed atomic.Int32
		begin := make(chan struct{})
		for _, id := range ids {
			wg.Go(func() {
				<-begin
				if b.node.Rename(t.Context(), id, fmt.Sprintf("new%d", i)) == nil {
					renamed.Add(1)
				}
			})
		}
		close(begin)
		wg.Wait()
		if n := renamed.Load(); n != 1 {
			t.Fatalf("%d containers have the name", n)
		}
	}
}

// The restart of a task's container is refused before anything is stopped.
func TestRestartOfATaskIsRefusedBeforeItStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		running(t, b, nil, nil)
		id := taskContainerID("task1")
		if err := b.node.Restart(t.Context(), id, nil, ""); !cerrdefs.IsConflict(err) {
			t.Errorf("restart: unexpected error %v", err)
		}
		if s := mustGet(t, b, id); s.State != Running || s.Stopping {
			t.Errorf("the container is %v, stopping %t", s.State, s.Stopping)
		}
	})
}
