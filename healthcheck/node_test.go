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
	"satld/healthcheck/taskhealth"
	"satld/internal/model/advisory"
	"satld/internal/model/policy"
)

// node is a taskhealth.Node whose task listens on port 80.
type node struct {
	facts taskhealth.Facts
	act   func(taskhealth.Action) // may be nil
}

var servingWithPreset = taskhealth.Facts{OfService: true, Rules: policy.Full.Grants(), Admitted: true}

func (n node) Facts() taskhealth.Facts                                { return n.facts }
func (node) Observe(context.Context, bool) (o taskhealth.Observation) { return o }

func (node) Look(context.Context, taskhealth.Look) taskhealth.Sight {
	return taskhealth.Sight{Reading: taskhealth.Read, Ports: []uint16{80}}
}

func (n node) Act(actions []taskhealth.Action) {
	for _, a := range actions {
		if n.act != nil {
			n.act(a)
		}
	}
}

// onVerdict returns a node that hears only of verdicts.
func onVerdict(hear func(taskhealth.Action)) node {
	return node{act: func(a taskhealth.Action) {
		if a.Do.IsVerdict() {
			hear(a)
		}
	}}
}

// withFacts gives the node of a watch other facts.
func withFacts(w Watch, facts taskhealth.Facts) Watch {
	w.Node = node{facts, w.Node.(node).act}
	return w
}

// probedBy gives a watch its only probe.
func probedBy(w Watch, s Settings, p probe.Probe) Watch {
	w.Policy, w.NewProbe = Policy{Probed: true, Settings: s}, func(Settings) probe.Probe { return p }
	if w.Node == nil {
		w.Node = node{}
	}
	return w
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
			b.Watch(withFacts(w, servingWithPreset))
		}
		if b.pass(7 * sec); running.Load() != 2*tasks || tooMany.Load() > 0 {
			t.Errorf("%d probes run, and %d were started without a slot", running.Load(), tooMany.Load())
		}
		for i := range tasks {
			if err := b.Remove(t.Context(), strconv.Itoa(i)); err != nil {
				t.Fatal(err)
			}
		}
		if running.Load() != 0 || len(b.all()) != 0 {
			t.Errorf("%d probes and %d tasks are left", running.Load(), len(b.all()))
		}
	})
}

func TestChecksShowInNoHealth(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		var ejected atomic.Bool
		w := b.of("a", Settings{Kind: HTTP, Interval: time.Minute, Retries: 1}, failsWith(withStatus(500)))
		facts := servingWithPreset
		facts.Ejects = true
		w.Node = node{facts, func(a taskhealth.Action) { ejected.Store(a.Failing != "") }}
		b.Watch(w)
		b.pass(sec)
		if h := b.health("a"); !ejected.Load() || len(h.Log) != 0 {
			t.Errorf("ejected %t, with the health %+v", ejected.Load(), h)
		}
	})
}

func TestHealthLabelAcceptsALogin(t *testing.T) {
	pass := labelSettings(advisory.Check{Scheme: "http", Port: 80, Path: "/"}).Pass
	for status, want := range map[int]bool{200: true, 302: true, 401: true, 403: true, 404: true, 500: false, 502: false} {
		if pass.Contains(status) != want {
			t.Errorf("%d passes: %t", status, !want)
		}
	}
}
