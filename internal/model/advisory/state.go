// SPDX-License-Identifier: BSD-2-Clause

package advisory

import (
	"fmt"
	"time"
)

// Finding is what a check shows. Stores hold the numbers, so they never change.
type Finding int

// The findings.
const (
	Unwatched    Finding = iota // the task has no check
	Untried                     // it has not been made yet
	Answers                     // with any status below 500, because the URL may need a login or be gone
	Refused                     // nothing listens
	Silent                      // no answer arrives in time
	ServerError                 // 5xx
	CommandFails                // or cannot run
	Restarts                    // the program keeps answering and vanishing
)

// Doubt says whether a failure may be the fault of the label. Stores hold the numbers.
type Doubt int

// The doubts.
const (
	NoDoubt   Doubt = iota
	Unclear         // the task may work without this port or command
	Unrelated       // it does, or the command is missing: the label says nothing about this task
)

// State is what a node reports about the check of a task. It changes rarely, because each change is a write to the store.
type State struct {
	Finding Finding   `json:",omitzero"`
	Doubt   Doubt     `json:",omitzero"`
	Port    uint16    `json:",omitzero"` // of the URL
	Passed  bool      `json:",omitzero"` // it has answered in this run
	Lasting bool      `json:",omitzero"` // it has answered, and has still failed lastingAfter after Since
	Lately  bool      `json:",omitzero"` // it Lacks a steady answer, but has given one within lastingAfter
	Since   time.Time `json:",omitzero"` // the start of the task, or the first failure after it has answered; zero while it answers
}

// Lacks reports whether the task has a check, and has yet to answer it, or to do so steadily again.
func (s State) Lacks() bool { return s.Finding != Unwatched && s.Finding != Answers }

// Vouches reports whether the state shows that the check fits the task's release, so that a successor must answer it.
func (s State) Vouches() bool { return s.Finding == Answers || s.Lately }

// Objects reports whether the state speaks against an update whose previous release has answered.
func (s State) Objects() bool { return s.Lacks() && s.Doubt != Unrelated }

// Text describes the finding of a state that Lacks an answer.
func (s State) Text() string {
	url := fmt.Sprintf("the health URL of its image (port %d)", s.Port)
	switch s.Finding {
	case Refused:
		return "nothing listens at " + url
	case Silent:
		return url + " does not answer"
	case ServerError:
		return url + " answers with a server error"
	case CommandFails:
		return "the health command of its image fails"
	case Restarts:
		return "its program keeps crashing inside the task: the health check of its image passes and fails by turns"
	}
	return "the health check of its image has not passed yet"
}
