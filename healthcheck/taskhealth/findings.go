// SPDX-License-Identifier: BSD-2-Clause

package taskhealth

import (
	"time"

	"satld/internal/model/advisory"
	"satld/internal/model/condition"
)

// Findings are what the judge has concluded about a run of a task. They are part of the container's record, from which
// the next daemon continues, so the names and numbers never change.
type Findings struct {
	Verdicts
	Standing
	Ejection
	Proof
	Evidence
	Advisory advisory.State `json:",omitzero"`
}

// Verdicts are what the probes say about the task's traffic.
type Verdicts struct {
	Live, Ready Verdict       `json:",omitzero"`
	FastestPass time.Duration `json:",omitempty"` // of the first probe, as of its last verdict
}

// Of returns the verdict of Live or Ready.
func (v *Verdicts) Of(role Role) *Verdict {
	if role == Ready {
		return &v.Ready
	}
	return &v.Live
}

// Verdict is what one probe says about the traffic of a task. The zero value admits it.
type Verdict struct {
	Pending bool   `json:",omitempty"` // the probe has yet to pass
	Reason  string `json:",omitempty"` // why it has withdrawn the task
	Waived  bool   `json:",omitempty"` // it admits the task without a pass
}

// Standing is what a task's results say about its load.
type Standing struct {
	Load     condition.Load     `json:",omitempty"` // unless it is weighed, only Calm or Stalled
	Overload condition.Overload `json:",omitempty"`
	NoQueue  bool               `json:"-"` // its clients would wait in vain
	Spared   Spared             `json:"-"`
}

// Spared is why a task keeps running even if a verdict asks for its replacement. Its successor need not wait.
type Spared int

// The reasons.
const (
	Unjudged  Spared = iota // this daemon has yet to judge it
	NotSpared               // it may be stopped
	InDoubt                 // it may yet turn out to be busy
	Excused                 // a required service is down, so its next probe lifts the verdict
)

// Ejection is what the checks of a task have shown. condition.Pick decides which failing tasks are ejected.
type Ejection struct {
	Failing   string `json:",omitempty"` // why it should be ejected, or ""
	InPenalty bool   `json:",omitempty"` // it passes again, and stays Failing only for its earlier ejections
	Lasting   bool   `json:"-"`          // the failure is more than a hiccup, so it loses its open connections
}

// Proof is how far the probes have come in proving a release.
type Proof struct {
	Streak      bool          `json:"-"` // a probe has a streak of failures, also below its threshold
	Unconfirmed bool          `json:"-"` // see condition.Condition
	Confirming  time.Duration `json:"-"` // likewise
}

// Evidence shows whether a task can take clients, and so its predecessor's traffic.
type Evidence struct {
	Accepts    bool             `json:",omitempty"` // see condition.Condition
	Struggled  bool             `json:",omitempty"` // likewise
	NoListener bool             `json:",omitempty"` // likewise
	Closed     *condition.Ports `json:",omitempty"` // its published ports that accept no clients
	Sockets    Knowledge        `json:",omitempty"` // of Closed
	LostPort   uint16           `json:",omitempty"` // the checks miss it; later ones could not know that it was open
}

// Knowledge is what is known about a task's sockets, chiefly those behind its published ports.
type Knowledge int

// The states of that knowledge.
const (
	SocketsUnseen     Knowledge = iota // none has been seen in this run, and it is too early to report that
	SocketsCompared                    // Closed has the result
	SocketsUnreadable                  // they cannot be told from those of others
	SocketsOpen                        // it has no published port, and has listened on another
)
