// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"fmt"
	"slices"
)

// Phase is the progress of one run of a container. With the State and what operators have set,
// it decides whether the container gets traffic: see Record.Condition.
type Phase int

// The phases of a run. An ended run keeps its last phase.
const (
	PhaseStarting    Phase = iota // no probe has passed yet
	PhaseServing                  // a probe has passed, or there is none
	PhaseUnhealthy                // withdrawn until a probe passes
	PhaseReplaceable              // withdrawn until a probe passes or the leader allows its replacement
	PhaseStopping                 // told to stop, by a client, the cluster or its health
	PhaseAborting                 // the same, before any probe has passed
)

var phaseNames = [...]string{"starting", "serving", "unhealthy", "replaceable", "stopping", "aborting"}

// nextPhases holds the phases that may follow each phase. A container that was told to stop
// never returns to traffic, even if a probe passes.
var nextPhases = [...][]Phase{
	PhaseStarting:    {PhaseServing, PhaseAborting},
	PhaseServing:     {PhaseUnhealthy, PhaseReplaceable, PhaseStopping},
	PhaseUnhealthy:   {PhaseServing, PhaseReplaceable, PhaseStopping},
	PhaseReplaceable: {PhaseServing, PhaseUnhealthy, PhaseStopping},
	PhaseStopping:    {},
	PhaseAborting:    {},
}

// String returns the phase's name.
func (p Phase) String() string {
	if p < 0 || int(p) >= len(phaseNames) {
		return fmt.Sprintf("phase(%d)", int(p))
	}
	return phaseNames[p]
}

// MarshalText implements encoding.TextMarshaler. Records contain the name.
func (p Phase) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *Phase) UnmarshalText(text []byte) error {
	i := slices.Index(phaseNames[:], string(text))
	if i < 0 {
		return fmt.Errorf("unknown phase %q", text)
	}
	*p = Phase(i)
	return nil
}

// Stops reports whether the container was told to stop.
func (p Phase) Stops() bool { return p == PhaseStopping || p == PhaseAborting }

// Passed reports whether the container has ever been ready for traffic in this run.
func (p Phase) Passed() bool { return p != PhaseStarting && p != PhaseAborting }

// Enter moves the run to the next phase, and reports whether it did. It does nothing if next
// cannot follow the current phase. reason says why the container is unhealthy.
func (r *Record) Enter(next Phase, reason string) bool {
	if !slices.Contains(nextPhases[r.Phase], next) {
		return false
	}
	r.Phase, r.Reason = next, reason
	return true
}

// Failure returns why the container must be replaced, or was stopped for its health; otherwise
// "".
func (r Record) Failure() string {
	if r.Phase == PhaseUnhealthy {
		return ""
	}
	return r.Reason
}

// Replaceable reports whether the task waits for permission to be replaced.
func (r Record) Replaceable() bool {
	return r.Phase == PhaseReplaceable || r.Phase == PhaseStarting && r.Reason != ""
}

// Judge is Enter for the phase that a verdict asks for. A task that has never passed keeps its phase, and has a reason
// only while it waits for its replacement.
func (r *Record) Judge(next Phase, reason string) (entered bool) {
	switch {
	case r.Enter(next, reason):
		return true
	case r.Phase == PhaseStarting && next != PhaseReplaceable:
		r.Reason = ""
	case r.Phase == PhaseStarting, next == PhaseUnhealthy: // one probe may have taken over from the other
		r.Reason = reason
	}
	return false
}
