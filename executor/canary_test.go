// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/taskstate"
	"satld/swarmspec"
)

// A canary without traffic reports each failed probe, is no fallback, stays out over a restart of the
// daemon, and serves by the time it reports that.
func TestStandbyCanary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(b *bench) { b.leader = &fakeLeader{} })
		defer func() { b.close() }()
		bad := failingSwitch(b)
		promoted := webTask(everySecond(3))
		promoted.ServiceAnnotations.Labels = map[string]string{healthcheck.LabelFailOpen: "true", healthcheck.LabelReplaceParallelism: "1"}
		canary := promoted.Copy()
		canary.Annotations.Labels = map[string]string{taskstate.LabelCanary: string(swarmspec.CanaryStandby)}
		c, id := prepared(t, b, canary), taskContainerID("task1")
		if err := c.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		check := func(fit bool, prefix string, failing bool) {
			t.Helper()
			if text := reportedStatus(t, c); !strings.HasPrefix(text, prefix) || strings.Contains(text, condition.TextStreak) != failing {
				t.Errorf("status %q, want %q, failing: %t", text, prefix, failing)
			}
			if m := b.traffic.backend(id); m.Serving || m.Unhealthy || !m.Canary || fit && !m.Fit {
				t.Errorf("with status %q: %+v", prefix, m)
			}
		}
		standby := condition.TextStandby
		check(true, standby, false)
		bad.Store(true)
		check(true, standby, true)
		time.Sleep(3 * time.Second)
		check(false, condition.TextWithdrawn+condition.TextUnhealthy, true)
		bad.Store(false)
		time.Sleep(2 * time.Second)
		check(true, standby, false)

		b.close()
		b.open()
		c = controllerOf(t, b, canary)
		check(true, standby, false)

		promoted.Status.State, promoted.Status.Err = api.TaskStateRunning, standby
		if text := reportedStatus(t, controllerOf(t, b, promoted)); text != "" || !b.traffic.serving(id) {
			t.Errorf("after the promotion: status %q, backend %+v", text, b.traffic.backend(id))
		}
	})
}
