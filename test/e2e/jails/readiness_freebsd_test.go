// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"

	"satld/executor"
	"satld/test/jailtest"
)

func TestReadinessAndStopCommand(t *testing.T) {
	m := &mission{daemon: newDaemon(t, asChild)}
	m.readiness()
	m.hangingStopCommand()
}

// readiness checks that a task which is alive but not ready leaves pf's pool, and that the same task returns.
func (m *mission) readiness() {
	m.setHealthy(1, false)
	m.setHealthy(1, true)
	spec := webSpec(missionPort)
	spec.Mode.Replicated.Replicas = new(uint64(1))
	c := spec.TaskTemplate.ContainerSpec
	c.Healthcheck = probeOf("/")
	c.Labels = map[string]string{"satl.ready.http": "/health", "satl.ready.interval": "1s", "satl.ready.timeout": "1m", "satl.ready.return-after": "2"}
	c.Mounts = []mount.Mount{{Type: mount.TypeBind, Source: m.dir + "/slot1", Target: "/tmp"}}
	m.create(spec)
	id := m.awaitTask(1, swarm.TaskStateRunning)
	for _, ready := range []bool{false, true} {
		m.setHealthy(1, ready)
		m.await("the pool to follow readiness", func() bool { return (len(m.pool()) == 1) == ready })
		if all, running := m.tasks("web"); all != 1 || !slices.Equal(running, []string{id}) || m.inspect(id).State.Health.Status != container.Healthy {
			m.t.Fatalf("ready %t: %d tasks, of which %v run; want only %s, and healthy", ready, all, running, id)
		}
	}
}

// A client that keeps its connection leaves a task that is ejected for its first failed probe.
func TestEjection(t *testing.T) {
	m := &mission{daemon: newDaemon(t, asChild)}
	spec := webSpec(missionPort)
	spec.Labels, spec.TaskTemplate.ContainerSpec.Healthcheck.Retries = map[string]string{"satl.traffic.eject": "true"}, 1000
	spec.TaskTemplate.ContainerSpec.Mounts = []mount.Mount{{Type: mount.TypeTmpfs, Target: "/tmp"}}
	m.create(spec)
	m.await("both tasks in the pool", func() bool { return len(m.pool()) == 2 })
	broken := m.pool()[0]
	conn, err := net.Dial("tcp", broken+":80")
	jailtest.Must(t, err)
	defer conn.Close()
	m.await("the connection to be closed", func() bool {
		_, err := io.WriteString(conn, "GET /bad HTTP/1.1\r\nHost: web\r\n\r\n")
		if err == nil {
			_, err = conn.Read(make([]byte, 4096))
		}
		return err != nil
	})
	if pool := m.pool(); len(pool) != 1 || pool[0] == broken {
		t.Errorf("the pool has %v, although %s fails", pool, broken)
	}
}

// hangingStopCommand checks that the stop command of a jail runs with its user and environment, that
// it is killed with its child when the grace period is over, and that the signal follows.
func (m *mission) hangingStopCommand() {
	const (
		user    = 1234
		app     = `trap 'read child </tmp/child; kill -0 $child || exit 7; exit 8' TERM; : >/tmp/up; sleep 600 & wait`
		command = `echo $WORD >/tmp/said; sleep 600 & echo $! >/tmp/child; wait`
	)
	t, ctx, dir := m.t, m.t.Context(), filepath.Join(m.dir, "stop")
	jailtest.Must(t, os.Mkdir(dir, 0o755))
	jailtest.Must(t, os.Chown(dir, user, user))
	c, err := m.ContainerCreate(ctx, &container.Config{
		Image: "app:1", Cmd: []string{"/bin/sh", "-c", app}, User: strconv.Itoa(user), Env: []string{"WORD=bye"},
		StopTimeout: new(8), Labels: map[string]string{executor.LabelStopCommand: command},
	}, &container.HostConfig{Binds: []string{dir + ":/tmp", "/bin:/bin:ro", "/lib:/lib:ro", "/libexec:/libexec:ro"}}, nil, nil, "")
	jailtest.Must(t, err)
	jailtest.Must(t, m.ContainerStart(ctx, c.ID, container.StartOptions{}))
	m.await("the trap", func() bool { _, err := os.Stat(dir + "/up"); return err == nil })
	jailtest.Must(t, m.ContainerStop(ctx, c.ID, container.StopOptions{}))

	if code := m.inspect(c.ID).State.ExitCode; code != 7 {
		t.Errorf("exit code %d, want 7: the signal, after the end of the command's child", code)
	}
	if got, want := run(t, "stat", "-f", "%u", dir+"/said")+run(t, "cat", dir+"/said"), fmt.Sprintln(user)+"bye\n"; got != want {
		t.Errorf("the command's user and word are %q, want %q", got, want)
	}
}
