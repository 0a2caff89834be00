// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"slices"
	"syscall"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"

	"satld/test/jailtest"
)

// A locked manager has no leader. It restarts a crashed task in a new jail with the same address, and the
// task stays when the manager is unlocked.
func TestRestartWithoutLeader(t *testing.T) {
	m, ctx := &mission{daemon: newDaemon(t, asChild)}, t.Context()
	_, err := m.NetworkCreate(ctx, "front", network.CreateOptions{Driver: "overlay"})
	jailtest.Must(t, err)
	spec := webSpec(missionPort)
	spec.Mode.Replicated.Replicas = new(uint64(1))
	spec.TaskTemplate.Networks = []swarm.NetworkAttachmentConfig{{Target: "front"}}
	m.create(spec)
	id := m.awaitTask(1, swarm.TaskStateRunning)
	pool := m.pool()

	cluster, err := m.SwarmInspect(ctx)
	jailtest.Must(t, err)
	cluster.Spec.EncryptionConfig.AutoLockManagers = true
	jailtest.Must(t, m.SwarmUpdate(ctx, cluster.Version, cluster.Spec, swarm.UpdateFlags{}))
	key, err := m.SwarmGetUnlockKey(ctx)
	jailtest.Must(t, err)
	m.kill()
	m.start()
	m.await("the locked manager", func() bool {
		info, err := m.Info(ctx)
		return err == nil && info.Swarm.LocalNodeState == swarm.LocalNodeStateLocked
	})

	jailtest.Must(t, syscall.Kill(m.inspect(id).State.Pid, syscall.SIGKILL))
	m.await("the restarted task", func() bool {
		c := m.inspect(id)
		return c.RestartCount == 1 && c.State.Health.Status == container.Healthy && len(pool) == 1 && slices.Equal(m.pool(), pool)
	})
	jailtest.Must(t, m.SwarmUnlock(ctx, swarm.UnlockRequest(key)))
	m.await("the leader", func() bool { _, err := m.ServiceList(ctx, swarm.ServiceListOptions{}); return err == nil })
	if all, running := m.tasks("web"); all != 1 || !slices.Equal(running, []string{id}) {
		t.Errorf("%d tasks, of which %v run; want only %s", all, running, id)
	}
}
