// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/agent/exec"

	"satld/internal/host/sockets"
	"satld/traffic"
)

// An ended task is out of traffic and reported at once. Its connections and interfaces stay until
// its data is delivered, or its grace period of 2 s is over.
func TestEndedTaskDelivers(t *testing.T) {
	id := taskContainerID("task1")
	stop := func(t *testing.T, _ *bench, c exec.Controller) error { return c.Shutdown(t.Context()) }
	for name, tc := range map[string]struct {
		end         func(*testing.T, *bench, exec.Controller) error
		jails       bool
		needs, want time.Duration
	}{
		"stopped":        {end: stop, needs: 750 * time.Millisecond, want: 750 * time.Millisecond},
		"jail":           {end: stop, jails: true, needs: 750 * time.Millisecond, want: 750 * time.Millisecond},
		"stalled client": {end: stop, needs: time.Hour, want: 2 * time.Second},
		"nothing unsent": {end: stop},
		"killed":         {end: func(t *testing.T, _ *bench, c exec.Controller) error { return c.Terminate(t.Context()) }, needs: time.Hour},
		"removed":        {end: func(t *testing.T, _ *bench, c exec.Controller) error { return c.Remove(t.Context()) }, needs: time.Hour, want: 2 * time.Second},
		"exited": {end: func(t *testing.T, b *bench, c exec.Controller) error {
			b.rt.end(id, 0)
			return c.Wait(t.Context())
		}, needs: time.Hour, want: 2 * time.Second},
		"next daemon": {end: func(t *testing.T, b *bench, c exec.Controller) error {
			err := c.Shutdown(t.Context())
			b.close()
			clear(b.traffic.backends)
			b.open()
			return err
		}, needs: time.Hour, want: 2 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, func(b *bench) { b.nets, b.jails = &fakeNetworks{j: b.j}, tc.jails })
			defer func() { b.close() }()
			_, c := running(t, b, nil, drainOf("0s"))
			begun := time.Now()
			if tc.jails {
				b.rt.dyingTime = tc.needs
			}
			b.nets.sockets = func() (sockets.Sample, error) {
				return withConns(sockets.Conn{Remote: outsider, Unsent: int(max(0, tc.needs-time.Since(begun)))}), nil
			}
			if err := tc.end(t, b, c); err != nil || time.Since(begun) != 0 {
				t.Fatalf("%s: the end was reported after %v: %v", name, time.Since(begun), err)
			}
			torn := func() (cut, detached bool) {
				synctest.Wait()
				return b.j.at("remove") >= 0, slices.Contains(b.j.all(), "detach "+id)
			}
			if tc.want > 0 {
				time.Sleep(tc.want - time.Millisecond)
				if cut, detached := torn(); cut || detached {
					t.Errorf("%s: too early: %q", name, b.j.all())
				}
				if m := b.traffic.backend(id); m.Serving || m.Process || m.Stage != traffic.HandedOver {
					t.Errorf("%s: wrong backend: %+v", name, m)
				}
				time.Sleep(time.Millisecond)
			}
			if cut, detached := torn(); !cut || !detached {
				t.Errorf("%s: not cleaned up after %v: %q", name, tc.want, b.j.all())
			}
		})
	}
}
