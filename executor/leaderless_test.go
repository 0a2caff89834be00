// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// Without a leader an unhealthy task is withdrawn and probed, also by the next daemon. It serves if it
// passes, and is stopped if a leader comes first.
func TestUnhealthyWithoutLeader(t *testing.T) {
	for name, tc := range map[string]struct{ starting, frozen, recovers bool }{
		"recovers":           {recovers: true},
		"frozen leader":      {frozen: true, recovers: true},
		"replaced":           {},
		"starting, recovers": {starting: true, recovers: true},
		"starting, replaced": {starting: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t, func(b *bench) { b.leader = &fakeLeader{err: errors.New("no leader"), hangs: tc.frozen} })
				defer func() { b.close() }()
				bad, task, id := failingSwitch(b), webTask(everySecond(2)), taskContainerID("task1")
				bad.Store(tc.starting)
				c := prepared(t, b, task)
				if err := withTimeout(t.Context(), 10*time.Second, c.Start); (err != nil) != tc.starting {
					t.Fatalf("Start returned %v", err)
				}
				if bad.Store(true); !tc.starting && reportedStatus(t, c) == "" {
					t.Error("the withdrawal is not reported")
				}
				b.close()
				b.open()
				time.Sleep(time.Minute)
				if b.traffic.serving(id) || b.j.at("kill 15") >= 0 {
					t.Fatalf("serving %t, calls %q", b.traffic.serving(id), b.j.all())
				}
				bad.Store(!tc.recovers)
				time.Sleep(2 * time.Second)
				b.leader.set(true, nil)
				time.Sleep(2 * permissionInterval)
				if r := b.record(id); b.traffic.serving(id) != tc.recovers || r.State.Live() != tc.recovers || r.failed() == tc.recovers {
					t.Errorf("serving %t, state %v, reason %q", b.traffic.serving(id), r.State, r.Reason)
				}
			})
		})
	}
}

// While the leader's answer is on its way, Wait reports nothing, after which the agent would pause.
func TestPermissionCostsOneRoundTrip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(b *bench) { b.leader = &fakeLeader{may: true, delay: time.Millisecond} })
		defer b.close()
		bad := failingSwitch(b)
		_, c := running(t, b, everySecond(2), nil)
		bad.Store(true)
		begun := time.Now()
		if err := c.Wait(t.Context()); !errors.Is(err, errUnhealthy) || time.Since(begun) != 2*time.Second+b.leader.delay {
			t.Errorf("Wait returned %v after %v", err, time.Since(begun))
		}
	})
}
