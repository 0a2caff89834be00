// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"context"
	"io"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"satld/healthcheck/probe"
	"satld/internal/model/taskhealth"
)

// presetNode is that of a serving task with the preset.
type presetNode struct{ ejected atomic.Bool }

func (*presetNode) Recorded() (s taskhealth.Standing, e taskhealth.Ejection) { return s, e }
func (*presetNode) Observe(context.Context, bool) (o taskhealth.Observation) { return o }
func (*presetNode) Vitals(context.Context) (v taskhealth.Vitals)             { return v }
func (*presetNode) Ports(context.Context) (p taskhealth.Ports)               { return p }
func (*presetNode) Report(taskhealth.Standing)                               {}
func (n *presetNode) Eject(e taskhealth.Ejection)                            { n.ejected.Store(e.Failing != "") }

func (*presetNode) Facts() taskhealth.Facts {
	return taskhealth.Facts{OfService: true, Preset: true, Admitted: true}
}

// In a spike, every task wants a late probe at the same time.
func TestLateProbesWaitForSlots(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		const tasks = 4 * DefaultSlots
		var starting, running, tooMany atomic.Int32
		hung := &probe.Exec{Runner: runner(func(kill context.Context, _ []string, _ io.Writer, started func()) (int, error) {
			running.Add(1)
			defer running.Add(-1)
			if starting.Add(1) > DefaultSlots {
				tooMany.Add(1)
			}
			sleep(kill, 100*time.Millisecond)
			starting.Add(-1)
			started()
			<-kill.Done()
			return 137, nil
		})}
		for i := range tasks {
			w := b.of(strconv.Itoa(i), Settings{Interval: sec, Timeout: 3 * sec, Retries: 100}, hung)
			w.Node = new(presetNode)
			b.Watch(w)
		}
		if b.pass(7 * sec); running.Load() != 2*tasks || tooMany.Load() > 0 {
			t.Errorf("%d probes run, and %d were started without a slot", running.Load(), tooMany.Load())
		}
		for i := range tasks {
			if err := b.Remove(t.Context(), strconv.Itoa(i)); err != nil {
				t.Fatal(err)
			}
		}
		if running.Load() != 0 || len(b.tasks) != 0 {
			t.Errorf("%d probes and %d tasks are left", running.Load(), len(b.tasks))
		}
	})
}

func TestChecksShowInNoHealth(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		node, failing := new(presetNode), failsWith(withStatus(500))
		w := b.of("a", Settings{Kind: HTTP, Interval: time.Minute, Retries: 1}, failing)
		w.Node = node
		b.Watch(w)
		b.Watch(Watch{ID: "a/checks", Node: node, Role: taskhealth.Checks, Probe: always(0)})
		b.pass(sec)
		if all := b.All(); !node.ejected.Load() || len(all) != 1 || len(all["a"].Log) != 0 {
			t.Errorf("ejected %t, with the health %+v", node.ejected.Load(), all)
		}
	})
}
