// SPDX-License-Identifier: BSD-2-Clause

package taskhealth

// Effect is something that a task's node has to do.
type Effect int

// The first four effects follow from the verdicts of all probes together, and each supersedes the one before it. The
// others say which part of the Findings has changed.
const (
	Hold     Effect = iota // the task has yet to pass one of its probes
	Admit                  // it gets traffic
	Withdraw               // it gets none
	Replace                // it gets none, and is replaced; it is stopped only while Standing.Spared allows that

	Announce // a probe has a new Status
	Report   // Standing
	Eject    // Ejection, which a check may also have confirmed
	Advise   // Advisory
	Prove    // Proof
	Attest   // Evidence
)

// IsVerdict reports whether the effect decides about the task's traffic.
func (e Effect) IsVerdict() bool { return e <= Replace }

// Action is an effect with its details.
type Action struct {
	Do     Effect
	Role   Role   // the probe that has caused a verdict or an announcement
	Status Status // of that probe
	Reason string // of Withdraw and Replace

	Findings // after the step
}

// Status is the verdict of one probe, as Docker names it.
type Status int

const (
	// Starting means that there is no verdict yet. It is the first status of each run of a container, and of one
	// that this daemon has adopted.
	Starting Status = iota
	// Healthy means that a probe passed, and fewer than Retries in a row have failed since.
	Healthy
	// Unhealthy means that Retries probes in a row failed, or that none passed in the time allowed for the start.
	Unhealthy
)

// String returns Docker's word for the status, as in inspect and events.
func (s Status) String() string {
	return [...]string{Starting: "starting", Healthy: "healthy", Unhealthy: "unhealthy"}[s]
}
