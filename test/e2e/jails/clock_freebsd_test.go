// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"satld/test/jailtest"
)

// mayStepClock reports whether the tests may set the host's clock.
func mayStepClock() bool { return os.Getenv("SATL_TEST_STEP_CLOCK") != "" }

// clock returns a function that steps the host's clock. The steps are undone when the test ends.
func clock(t *testing.T) (step func(time.Duration)) {
	if !mayStepClock() {
		t.Skip("SKIPPED: sets the host's clock; allow that with scripts/freebsd-test -D")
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
	d := newDaemon(t, asChild)
	const port = 18090
	d.create(webSpec(port))
	d.await("two running tasks", func() bool { _, running := d.tasks("web"); return len(running) == 2 })
	healthy := func(wantTasks int) {
		t.Helper()
		_, running := d.tasks("web")
		d.awaitPasses(running)
		if all, running := d.tasks("web"); all != wantTasks || len(running) != 2 {
			t.Fatalf("%d of %d tasks run, want 2 of %d", len(running), all, wantTasks)
		}
	}
	defer startLoad(t, newClient(t), port)()

	back := -14 * time.Hour // ends 12 hours before the cluster was founded
	if oldSatld != "" {
		back = -8 * time.Hour // its certificates are not valid that early
	}
	for _, by := range []time.Duration{2 * time.Second, -5 * time.Second, 8 * time.Hour, back} {
		d.kill()
		step(by)
		d.run()
		healthy(2)
		step(by)
		healthy(2)
	}

	d.update("web", func() { step(time.Hour) }, func() { step(-time.Hour) })
	healthy(4)
}
