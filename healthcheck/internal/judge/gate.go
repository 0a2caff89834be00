// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"fmt"
	"time"

	"satld/healthcheck/internal/finding"
	"satld/healthcheck/probe"
)

// The profile gate: see the constants of the same names in package healthcheck.
const (
	GateInterval   = 3 * time.Second
	GateBound      = 180 * time.Second
	GateTimeout    = 10 * time.Second
	GateMinTimeout = time.Second
	GateRun        = 20 // equal client errors in a row end a gate early, if they come from the task itself
)

// Gate is the state of a start in the profile gate.
type Gate struct {
	Outcome string // of the last result
	Repeats int    // results in a row with that outcome

	controlDue bool // the next probe is a control probe, which finds out who answers
	failed     bool
}

func (g *Gate) note(f finding.Finding) {
	if f.Outcome != g.Outcome {
		g.Outcome, g.Repeats = f.Outcome, 0
	}
	g.Repeats++
	g.controlDue = false
}

// inGate reports whether the task has yet to pass its gate.
func (p *Probe) inGate() bool { return p.Rules.Gate && p.InStart() }

// needsControl reports whether f is the last of GateRun equal client errors since the last excuse, or of a multiple of them.
func (p *Probe) needsControl(f finding.Finding) bool {
	stable := f.Answer != nil && f.Reply == finding.ClientError && p.Start.Gate.Repeats%GateRun == 0
	return p.inGate() && stable && f.Start.Sub(p.Required.ExcusedUntil) >= (GateRun-1)*GateInterval
}

// EndsGate reports whether a control probe ends a gate early: the task itself has given an answer that does not pass.
func EndsGate(control probe.Result) bool { return control.By == probe.Application && !control.Passed() }

func (p *Probe) judgeControl(f finding.Finding) {
	g := &p.Start.Gate
	g.controlDue = false
	if EndsGate(f.Result) {
		p.failStart(fmt.Sprintf("health gate ended early: %d probes in a row were answered %s", g.Repeats, g.Outcome))
		g.failed = true
	}
}
