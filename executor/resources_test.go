// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"

	"satld/internal/host/platform"
	"satld/internal/model/resources"
	"satld/jail"
)

// New limits apply at once to a running container, and are kept for later runs and daemons.
func TestUpdateResources(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		id := created(t, b, &container.HostConfig{Resources: container.Resources{Memory: 100}})
		if h := mustGet(t, b, id).HostConfig; platform.OS == "linux" && h.MemorySwap != 200 {
			t.Errorf("the default swap limit is %d, want twice the memory", h.MemorySwap)
		}
		if err := b.node.UpdateResources(t.Context(), id, container.Resources{Memory: 90}); err != nil || b.rt.updated != nil {
			t.Errorf("a stopped container: %v, %+v", err, b.rt.updated)
		}
		if err := b.node.Start(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		if err := b.node.UpdateResources(t.Context(), id, container.Resources{NanoCPUs: 7}); err != nil || b.rt.updated == nil || b.rt.updated.MemoryBytes != 90 || b.rt.updated.NanoCPUs != 7 {
			t.Errorf("a running container: %v, %+v", err, b.rt.updated)
		}
		if err := b.node.UpdateResources(t.Context(), id, container.Resources{CPUQuota: 7000}); !cerrdefs.IsConflict(err) {
			t.Errorf("conflicting limits: %v", err)
		}
		b.close()
		b.open()
		defer b.close()
		if h := mustGet(t, b, id).HostConfig; h.Memory != 90 || h.NanoCPUs != 7 || h.CPUQuota != 0 {
			t.Errorf("after a restart of the daemon: %+v", h.Resources)
		}
		b.rt.end(id, 0)
		synctest.Wait()
	})
}

// Without a limit, a container can use the memory of the machine.
func TestStatsShowTheMemoryLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		id := created(t, b, nil)
		if _, err := b.node.Stats(t.Context(), id); !cerrdefs.IsConflict(err) {
			t.Errorf("a container that does not run: %v", err)
		}
		if err := b.node.Start(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		for reported, want := range map[uint64]uint64{0: uint64(platform.TotalMemory()), 5: 5, 1 << 63: uint64(platform.TotalMemory())} {
			b.rt.usage.MemoryStats.Limit = reported
			if s, err := b.node.Stats(t.Context(), id); err != nil || s.MemoryStats.Limit != want {
				t.Errorf("limit %d: %d, %v, want %d", reported, s.MemoryStats.Limit, err, want)
			}
		}
		b.rt.end(id, 0)
		synctest.Wait()
	})
}

func TestSharing(t *testing.T) {
	reg := newRegistry()
	for name, c := range map[string]struct {
		state State
		ipc   container.IpcMode
	}{"open": {Running, "shareable"}, "closed": {Running, "private"}, "ended": {Exited, "shareable"}} {
		reg.add(newContainer(Record{ID: name + "-id", Name: name, State: c.state, HostConfig: &container.HostConfig{IpcMode: c.ipc}}))
	}
	for _, c := range []struct {
		host container.HostConfig
		want jail.Sharing
		err  string
	}{
		{container.HostConfig{}, jail.Sharing{}, ""},
		{container.HostConfig{UTSMode: "host", CgroupnsMode: "host", IpcMode: "none"}, jail.Sharing{HostUTS: true, HostCgroups: true, NoShm: true}, ""},
		{container.HostConfig{PidMode: "host", IpcMode: "host"}, jail.Sharing{PID: jail.Namespace{Host: true}, IPC: jail.Namespace{Host: true}}, ""},
		{container.HostConfig{PidMode: "container:closed", IpcMode: "container:open"}, jail.Sharing{PID: jail.Namespace{Of: "closed-id"}, IPC: jail.Namespace{Of: "open-id"}}, ""},
		{container.HostConfig{IpcMode: "container:closed"}, jail.Sharing{}, "container closed: non-shareable IPC"},
		{container.HostConfig{IpcMode: "container:ended"}, jail.Sharing{}, "container ended is not running"},
		{container.HostConfig{PidMode: "container:ended"}, jail.Sharing{}, "failed to join PID namespace: container ended is not running"},
		{container.HostConfig{PidMode: "container:gone"}, jail.Sharing{}, "No such container: gone"},
	} {
		got, err := reg.sharing(&c.host)
		if c.err == "" && (err != nil || got != c.want) || c.err != "" && (err == nil || !strings.Contains(err.Error(), c.err)) {
			t.Errorf("%+v: %+v, %v, want %+v %q", c.host, got, err, c.want, c.err)
		}
	}
}

func (f *fakeRuntime) Update(_ context.Context, _ string, l resources.Limits) error {
	if f.updateErr == nil {
		f.updated = &l
	}
	return f.updateErr
}

func (f *fakeRuntime) Usage(context.Context, string) (container.StatsResponse, error) {
	return f.usage, nil
}
