// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"satld/internal/model/policy"
)

func TestWaivedProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		bad, id := failingSwitch(b), taskContainerID("task1")
		bad.Store(true)
		task := labelled(everySecond(3), map[string]string{"satl.health.start-limit": "5m"})
		task.ServiceAnnotations.Labels = map[string]string{policy.Label: policy.Production, policy.LabelDerived: (policy.Inherit | policy.StartLimit).String()}
		expect := func(when string, serving, waived bool) Snapshot {
			t.Helper()
			time.Sleep(20 * time.Second)
			s := mustGet(t, b, "web")
			if s.State != Running || b.traffic.serving(id) != serving || s.Condition.Waived != waived || (s.Health == nil) != waived {
				t.Fatalf("%s: %v, %+v, %q", when, s.State, s.Condition, s.NotServing)
			}
			return s
		}
		startedTask(t, b, task)
		expect("after its start", true, true)

		b.close()
		b.open()
		c, err := b.node.Controller(task)
		if err != nil {
			t.Fatal(err)
		}
		expect("after its adoption", true, true)

		task = task.Copy()
		task.ServiceAnnotations.Labels = policy.ProbeProved.Put(task.ServiceAnnotations.Labels)
		if err := c.Update(t.Context(), task); err != nil {
			t.Fatal(err)
		}
		if s := expect("another task has passed", false, false); !strings.Contains(s.NotServing, "the image's HEALTHCHECK") {
			t.Errorf("the reason is %q", s.NotServing)
		}
		bad.Store(false)
		expect("it passes", true, false)
	})
}
