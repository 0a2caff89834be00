// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"os"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/swarm"
	"golang.org/x/sys/unix"

	"satld/test/jailtest"
)

// clock returns a function that steps the host's clock. The steps are undone when the test ends.
func clock(t *testing.T) (step func(time.Duration)) {
	if os.Getenv("SATL_TEST_STEP_CLOCK") == "" {
		t.Skip("SKIPPED: sets the host's clock; allow that with SATL_TEST_STEP_CLOCK=1")
	}
	var offset time.Duration
	step = func(by time.Duration) {
		t.Logf("stepping the clock by %s", by)
		tv := unix.NsecToTimeval(time.Now().Add(by).UnixNano())
		jailtest.Must(t, unix.Settimeofday(&tv))
		offset += by
	}
	t.Cleanup(func() { step(-offset) })
	return step
}

// awaitPasses waits until a probe that begins after the call has passed in each container.
func (d *daemon) awaitPasses(containers []string) {
	d.t.Helper()
	for _, id := range containers {
		seen := make(map[int64]bool)
		d.await("new probes of "+id, func() bool {
			c, err := d.ContainerInspect(d.t.Context(), id)
			jailtest.Must(d.t, err)
			if log := c.State.Health.Log; len(log) > 0 {
				last := log[len(log)-1]
				if last.ExitCode != 0 {
					d.t.Fatalf("a probe of %s failed: %s", id, last.Output)
				}
				seen[last.Start.UnixNano()] = true
			}
			return len(seen) == 3 // an old one, one that may have been running, and a new one
		})
	}
}

// A service with a command probe answers every request while the clock is stepped: when it is
// idle, while satld is down, and in a rolling update.
func TestClockSteps(t *testing.T) {
	step := clock(t)
	d := newDaemon(t)
	const port = 18090
	_, err := d.ServiceCreate(t.Context(), swarm.ServiceSpec{
		Annotations: swarm.Annotations{Name: "web"},
		Mode:        swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: new(uint64(2))}},
		TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{
			Image: "app:1", Command: []string{"/testapp", "-delay", "2s"},
			Healthcheck: &container.HealthConfig{
				Test:     []string{"CMD", "/testapp", "-probe", "http://127.0.0.1/health"},
				Interval: 2 * time.Second, Timeout: time.Minute, StartPeriod: 2 * time.Minute,
			},
		}},
		EndpointSpec: &swarm.EndpointSpec{Ports: []swarm.PortConfig{{PublishedPort: port, TargetPort: 80}}},
	}, swarm.ServiceCreateOptions{})
	jailtest.Must(t, err)
	d.await("two running tasks", func() bool { _, running := d.tasks("web"); return len(running) == 2 })
	healthy := func(wantTasks int) {
		t.Helper()
		_, running := d.tasks("web")
		d.awaitPasses(running)
		if all, running := d.tasks("web"); all != wantTasks || len(running) != 2 {
			t.Fatalf("%d of %d tasks run, want 2 of %d", len(running), all, wantTasks)
		}
	}
	defer startLoad(t, port)()

	back := -14 * time.Hour // ends 12 hours before the cluster was founded
	if oldSatld != "" {
		back = -8 * time.Hour // its certificates are not valid that early
	}
	for _, by := range []time.Duration{2 * time.Second, -5 * time.Second, 8 * time.Hour, back} {
		d.kill()
		step(by)
		d.run(d.satld())
		healthy(2)
		step(by)
		healthy(2)
	}

	inspect := func() swarm.Service {
		service, _, err := d.ServiceInspectWithRaw(t.Context(), "web", swarm.ServiceInspectOptions{})
		jailtest.Must(t, err)
		return service
	}
	service := inspect()
	service.Spec.TaskTemplate.ForceUpdate++
	_, err = d.ServiceUpdate(t.Context(), service.ID, service.Version, service.Spec, swarm.ServiceUpdateOptions{})
	jailtest.Must(t, err)
	for i, by := range []time.Duration{time.Hour, -time.Hour} {
		d.await("the next new task", func() bool { all, _ := d.tasks("web"); return all > 2+i })
		step(by)
	}
	d.await("the end of the update", func() bool { return inspect().UpdateStatus.State != swarm.UpdateStateUpdating })
	if status := inspect().UpdateStatus; status.State != swarm.UpdateStateCompleted {
		t.Fatalf("the update is %s: %s", status.State, status.Message)
	}
	d.await("the end of the old tasks", func() bool { _, running := d.tasks("web"); return len(running) == 2 })
	healthy(4)
}
