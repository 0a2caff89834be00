// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"fmt"
	"slices"
)

// phase is the progress of one run of a container. With the State and what operators have set,
// it decides whether the container gets traffic: see Record.condition.
type phase int

// The phases of a run. An ended run keeps its last phase.
const (
	phaseStarting    phase = iota // no probe has passed yet
	phaseServing                  // a probe has passed, or there is none
	phaseUnhealthy                // withdrawn until a probe passes
	phaseReplaceable              // withdrawn until a probe passes or the leader allows its replacement
	phaseStopping                 // told to stop, by a client, the cluster or its health
	phaseAborting                 // the same, before any probe has passed
)

var phaseNames = [...]string{"starting", "serving", "unhealthy", "replaceable", "stopping", "aborting"}

// nextPhases holds the phases that may follow each phase. A container that was told to stop
// never returns to traffic, even if a probe passes.
var nextPhases = [...][]phase{
	phaseStarting:    {phaseServing, phaseAborting},
	phaseServing:     {phaseUnhealthy, phaseReplaceable, phaseStopping},
	phaseUnhealthy:   {phaseServing, phaseReplaceable, phaseStopping},
	phaseReplaceable: {phaseServing, phaseUnhealthy, phaseStopping},
	phaseStopping:    {},
	phaseAborting:    {},
}

// String returns the phase's name.
func (p phase) String() string {
	if p < 0 || int(p) >= len(phaseNames) {
		return fmt.Sprintf("phase(%d)", int(p))
	}
	return phaseNames[p]
}

// MarshalText implements encoding.TextMarshaler. Records contain the name.
func (p phase) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *phase) UnmarshalText(text []byte) error {
	i := slices.Index(phaseNames[:], string(text))
	if i < 0 {
		return fmt.Errorf("unknown phase %q", text)
	}
	*p = phase(i)
	return nil
}

// stops reports whether the container was told to stop.
func (p phase) stops() bool { return p == phaseStopping || p == phaseAborting }

// passed reports whether the container has ever been ready for traffic in this run.
func (p phase) passed() bool { return p != phaseStarting && p != phaseAborting }

// enter moves the run to the next phase, and reports whether it did. It does nothing if next
// cannot follow the current phase. reason says why the container is unhealthy.
func (r *Record) enter(next phase, reason string) bool {
	if !slices.Contains(nextPhases[r.Phase], next) {
		return false
	}
	r.Phase, r.Reason = next, reason
	return true
}

// failure returns why the container must be replaced, or was stopped for its health; otherwise
// "".
func (r Record) failure() string {
	if r.Phase == phaseUnhealthy {
		return ""
	}
	return r.Reason
}

// phaseFlags are the fields that older records have instead of Phase and Reason.
type phaseFlags struct {
	Proved, Stopping    bool
	Unhealthy, Unrouted string
}

// phase translates the flags. Older records also have the flag Withdrawn, for a container
// being stopped or killed. It is not needed: a container that still runs, and was not told to
// stop, has survived the kill.
func (f phaseFlags) phase() (phase, string) {
	switch {
	case f.Stopping && f.Proved:
		return phaseStopping, f.Unhealthy
	case f.Stopping:
		return phaseAborting, f.Unhealthy
	case f.Unhealthy != "":
		return phaseReplaceable, f.Unhealthy
	case f.Proved && f.Unrouted != "":
		return phaseUnhealthy, f.Unrouted
	case f.Proved:
		return phaseServing, ""
	}
	return phaseStarting, ""
}
