// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/pkg/stdcopy"

	"satld/test/jailtest"
	"satld/test/testutil"
)

// TestMission follows a service from the installation of satld to `satld cleanup`. No request
// may fail from the moment that its first task has passed a probe.
func TestMission(t *testing.T) {
	testutil.Core(t)
	launch := asService
	if os.Getenv("SATL_TEST_PACKAGE") == "" {
		launch = asChild
		t.Run("package", func(t *testing.T) { t.Skip("SKIPPED: installs satld; allow that with scripts/freebsd-test -D") })
	}
	t.Run("copies", func(t *testing.T) { runMission(t, launch, "off") })
	t.Run("zfs", func(t *testing.T) { runMission(t, launch, jailtest.Dataset(t, 1<<30)) })
}

const missionPort = 18091

// mission is a daemon with the service web, in the network front.
type mission struct {
	*daemon
	client   *jailtest.Jail
	observer string // a container in front
}

func runMission(t *testing.T, launch func(*daemon) launcher, zfsRoot string) {
	m := &mission{daemon: newDaemon(t, launch, "--zfs-root", zfsRoot), client: newClient(t)}
	_, err := m.NetworkCreate(t.Context(), "front", network.CreateOptions{Driver: "overlay", Attachable: true})
	jailtest.Must(t, err)
	m.observer = m.runContainer(nil)
	if clones := strings.Contains(run(t, "mount", "-p"), zfsRoot+"/containers/"); clones != (zfsRoot != "off") {
		t.Fatalf("with --zfs-root %s, roots are clones: %t", zfsRoot, clones)
	}
	m.loadFirewall()
	m.gate()
	func() {
		defer startLoad(t, m.client, missionPort)()
		m.withdrawal()
		udp, err := m.client.Talk(t, "udp4", published(missionPort))
		jailtest.Must(t, err)
		before, err := udp.Say("?")
		jailtest.Must(t, err)
		m.loadFirewall()
		m.rollingUpdate()
		if after, err := udp.Say("?"); err != nil || after == before {
			t.Errorf("a UDP client got %q before the update, and then %q, %v", before, after, err)
		}
		m.crash()
	}()
	m.hangingProbe()
	m.maxAttempts()
	m.cleanUp()
}

// loadFirewall loads the manual's pf.conf, which blocks by default, if the host is disposable.
func (m *mission) loadFirewall() {
	if jailtest.MayLoadPF() {
		jailtest.BlockByDefault(m.t, "epair951a", "10.68.0.0/16", jailtest.PassTasks)
	}
}

// runContainer starts testapp in the network front, and returns its ID.
func (m *mission) runContainer(probe *container.HealthConfig) string {
	m.t.Helper()
	c, err := m.ContainerCreate(m.t.Context(), &container.Config{Image: "app:1", Cmd: []string{"/testapp"}, Healthcheck: probe},
		&container.HostConfig{NetworkMode: "front"}, nil, nil, "")
	jailtest.Must(m.t, err)
	jailtest.Must(m.t, m.ContainerStart(m.t.Context(), c.ID, container.StartOptions{}))
	return c.ID
}

func (m *mission) inspect(id string) container.InspectResponse {
	m.t.Helper()
	c, err := m.ContainerInspect(m.t.Context(), id)
	jailtest.Must(m.t, err)
	return c
}

// setHealthy decides whether the tasks of a slot pass their probes.
func (m *mission) setHealthy(slot int, healthy bool) {
	m.t.Helper()
	bad := filepath.Join(m.dir, fmt.Sprint("slot", slot), "bad")
	if healthy {
		jailtest.Must(m.t, os.Remove(bad))
		return
	}
	jailtest.Must(m.t, os.MkdirAll(filepath.Dir(bad), 0o755))
	jailtest.Must(m.t, os.WriteFile(bad, nil, 0o644))
}

// awaitTask waits until a slot of web has a task with a container in a state, and returns the container.
func (m *mission) awaitTask(slot int, state swarm.TaskState) (id string) {
	m.t.Helper()
	m.await(fmt.Sprintf("a %s task in slot %d", state, slot), func() bool {
		for _, task := range m.taskList("web") {
			if c := task.Status.ContainerStatus; task.Slot == slot && task.Status.State == state && c != nil {
				id = c.ContainerID
			}
		}
		return id != ""
	})
	return id
}

// awaitFailedProbe waits until a slot of web has a starting task that has answered a probe with an error.
func (m *mission) awaitFailedProbe(slot int) {
	m.t.Helper()
	id := m.awaitTask(slot, swarm.TaskStateStarting)
	m.await("a failed probe", func() bool {
		health := m.inspect(id).State.Health
		return health != nil && slices.ContainsFunc(health.Log, func(r *container.HealthcheckResult) bool { return strings.Contains(r.Output, "503") })
	})
}

// pool returns the addresses to which pf redirects the published port, sorted.
func (m *mission) pool() (addrs []string) {
	m.t.Helper()
	table := fmt.Sprintf("satl_p%d_tcp_80", missionPort)
	for anchor := range strings.FieldsSeq(run(m.t, "pfctl", "-a", "satl", "-s", "Anchors")) {
		if out, _ := jailtest.Run("pfctl", "-a", anchor, "-s", "Tables"); strings.Contains(out, table) { // an empty anchor is an error
			addrs = append(addrs, strings.Fields(run(m.t, "pfctl", "-a", anchor, "-t", table, "-T", "show"))...)
		}
	}
	return slices.Sorted(slices.Values(addrs))
}

// resolved returns the addresses that a container in the network front gets for the name web, sorted.
func (m *mission) resolved() []string {
	m.t.Helper()
	ctx := m.t.Context()
	exec, err := m.ContainerExecCreate(ctx, m.observer, container.ExecOptions{Cmd: []string{"/testapp", "-lookup", "web"}, AttachStdout: true, AttachStderr: true})
	jailtest.Must(m.t, err)
	stream, err := m.ContainerExecAttach(ctx, exec.ID, container.ExecAttachOptions{})
	jailtest.Must(m.t, err)
	defer stream.Close()
	var out bytes.Buffer
	_, err = stdcopy.StdCopy(&out, &out, stream.Reader)
	jailtest.Must(m.t, err)
	return slices.Sorted(strings.FieldsSeq(out.String()))
}

// requireServing checks that the running tasks of the slots, and no others, are in the pool and in DNS.
func (m *mission) requireServing(slots ...int) {
	m.t.Helper()
	var want []string
	for _, slot := range slots {
		want = append(want, m.inspect(m.awaitTask(slot, swarm.TaskStateRunning)).NetworkSettings.Networks["front"].IPAddress)
	}
	slices.Sort(want)
	if pool, names := m.pool(), m.resolved(); !slices.Equal(pool, want) || !slices.Equal(names, want) {
		m.t.Fatalf("the pool has %v and web resolves to %v, want %v", pool, names, want)
	}
}

// gate creates web. Its tasks get traffic only once they pass.
func (m *mission) gate() {
	m.setHealthy(1, false)
	m.setHealthy(2, false)
	spec := webSpec(missionPort)
	spec.TaskTemplate.Networks = []swarm.NetworkAttachmentConfig{{Target: "front"}}
	spec.TaskTemplate.ContainerSpec.Mounts = []mount.Mount{{Type: mount.TypeBind, Source: m.dir + "/slot{{.Task.Slot}}", Target: "/tmp"}}
	spec.TaskTemplate.ContainerSpec.Args = []string{"-udp", ":5300"}
	spec.EndpointSpec.Ports = append(spec.EndpointSpec.Ports, swarm.PortConfig{Protocol: "udp", PublishedPort: missionPort, TargetPort: 5300})
	m.create(spec)
	m.awaitFailedProbe(1)
	m.awaitFailedProbe(2)
	m.requireServing()
	if _, err := m.client.Ask(m.t, published(missionPort)); err == nil || !strings.Contains(err.Error(), "refused") {
		m.t.Fatalf("a connection to the empty pool: %v, want it refused", err)
	}
	m.setHealthy(1, true)
	m.requireServing(1)
	m.setHealthy(2, true)
	m.requireServing(1, 2)
}

// withdrawal makes a task unhealthy. It leaves the pool, and its successor enters when it passes.
func (m *mission) withdrawal() {
	m.setHealthy(1, false)
	m.awaitTask(1, swarm.TaskStateFailed)
	m.awaitFailedProbe(1)
	m.requireServing(2)
	m.setHealthy(1, true)
	m.requireServing(1, 2)
}

func (m *mission) rollingUpdate() {
	_, old := m.tasks("web")
	var meanwhile []func()
	if mayStepClock() {
		step := clock(m.t)
		meanwhile = []func(){func() { step(time.Hour) }, func() { step(-time.Hour - 2*time.Second) }}
	}
	m.update("web", meanwhile...)
	if _, now := m.tasks("web"); slices.Contains(now, old[0]) || slices.Contains(now, old[1]) {
		m.t.Fatalf("the update left the containers %v, before it there were %v", now, old)
	}
	m.requireServing(1, 2)
}

// crash kills satld. The next one adopts the tasks and probes them.
func (m *mission) crash() {
	all, running := m.tasks("web")
	m.kill()
	m.run()
	m.awaitPasses(running)
	if allNow, now := m.tasks("web"); allNow != all || !slices.Equal(slices.Sorted(slices.Values(now)), slices.Sorted(slices.Values(running))) {
		m.t.Fatalf("%d tasks with the containers %v, before the kill %d with %v", allNow, now, all, running)
	}
	m.requireServing(1, 2)
}

// hangingProbe checks that the process of a probe does not outlive its timeout.
func (m *mission) hangingProbe() {
	probe := probeOf("/hang")
	probe.Timeout, probe.StartPeriod, probe.Retries = 5*time.Second, 0, 1
	id := m.runContainer(probe)
	var pid string
	m.await("a hanging probe", func() bool {
		for line := range strings.Lines(run(m.t, "ps", "-axww", "-o", "pid=", "-o", "args=")) {
			if f := strings.Fields(line); slices.Equal(f[1:], probe.Test[1:]) {
				pid = f[0]
			}
		}
		return pid != ""
	})
	m.await("the end of that probe", func() bool { return !succeeds("kill", "-0", pid) })
	m.await("a timeout in the health log", func() bool {
		health := m.inspect(id).State.Health
		return health.Status == container.Unhealthy && slices.ContainsFunc(health.Log, func(r *container.HealthcheckResult) bool {
			return r.ExitCode == -1 && strings.Contains(r.Output, "exceeded timeout (5s)")
		})
	})
	jailtest.Must(m.t, m.ContainerRemove(m.t.Context(), id, container.RemoveOptions{Force: true}))
}

// maxAttempts checks that a task that never passes is replaced only as often as its budget allows.
func (m *mission) maxAttempts() {
	probe := probeOf("/status?code=500")
	probe.StartPeriod, probe.Retries = 0, 1
	m.create(swarm.ServiceSpec{
		Annotations: swarm.Annotations{Name: "broken"},
		TaskTemplate: swarm.TaskSpec{
			ContainerSpec: &swarm.ContainerSpec{Image: "app:1", Command: []string{"/testapp"}, Healthcheck: probe},
			RestartPolicy: &swarm.RestartPolicy{MaxAttempts: new(uint64(2)), Delay: new(time.Second)},
		},
	})
	m.await("the end of the restart budget", func() bool {
		return slices.ContainsFunc(m.taskList("broken"), func(t swarm.Task) bool { return strings.Contains(t.Status.Err, "budget exhausted") })
	})
	tasks := m.taskList("broken")
	if len(tasks) != 3 || slices.ContainsFunc(tasks, func(t swarm.Task) bool { return !strings.Contains(t.Status.Err, "unhealthy") }) {
		m.t.Fatalf("want a task and two replacements, all unhealthy: %+v", tasks)
	}
}

// cleanUp checks that `satld cleanup` leaves nothing on the host.
func (m *mission) cleanUp() {
	_, label, _ := strings.Cut(run(m.t, "ifconfig", "sate2e0"), "description: satl:")
	mark, _, _ := strings.Cut(label, ":")
	traces := []struct {
		text string
		argv []string
	}{
		{m.dir, []string{"jls", "-d", "path"}},
		{m.dir + "/state/", []string{"mount", "-p"}},
		{m.dir, []string{"ps", "-axww"}},
		{"satl:" + mark, []string{"ifconfig", "-a"}},
		{fmt.Sprint(missionPort), []string{"pfctl", "-a", "satl/rdr_" + mark, "-s", "nat"}},
		{"10.68.", []string{"pfctl", "-a", "satl/nat_" + mark, "-s", "nat"}},
	}
	for _, trace := range traces {
		m.await(fmt.Sprintf("%q in the output of %v", trace.text, trace.argv), func() bool {
			out, _ := jailtest.Run(trace.argv...) // pfctl stops listing when the daemon loads new rules
			return strings.Contains(out, trace.text)
		})
	}
	m.await("satld cleanup", m.cleanup)
	for _, trace := range traces {
		if out, _ := jailtest.Run(trace.argv...); strings.Contains(out, trace.text) { // pfctl fails once the anchor is gone
			m.t.Errorf("after the cleanup, %v shows %q:\n%s", trace.argv, trace.text, out)
		}
	}
}
