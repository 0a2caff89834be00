// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"fmt"
	"slices"
)

// State is the state of a container, as Docker clients see it.
type State int

// The states of a container, in their usual order.
const (
	Created State = iota
	Running
	Paused
	Exited
	Removing
	Dead       // its removal failed and is retried
	Restarting // it has ended, and its restart policy will start it again
)

var stateNames = [...]string{"created", "running", "paused", "exited", "removing", "dead", "restarting"}

// String returns Docker's name of the state.
func (s State) String() string {
	if s < 0 || int(s) >= len(stateNames) {
		return fmt.Sprintf("state(%d)", int(s))
	}
	return stateNames[s]
}

// next holds the states that may follow each state. An exited container of `run`
// may start again.
var next = map[State][]State{
	Created:  {Running, Exited, Removing},
	Running:  {Paused, Exited, Restarting},
	Paused:   {Running, Exited, Restarting},
	Exited:   {Running, Removing, Restarting},
	Removing: {Dead},
	Dead:     {Removing},

	Restarting: {Running, Exited},
}

// Advance returns the state to, or an error if to cannot follow s.
func (s State) Advance(to State) (State, error) {
	if s == to || slices.Contains(next[s], to) {
		return to, nil
	}
	return s, fmt.Errorf("cannot change state from %s to %s", s, to)
}

// Live reports whether the container's main process exists.
func (s State) Live() bool { return s == Running || s == Paused }

// Up reports whether clients see the container as running: it is live, or waits for its restart.
func (s State) Up() bool { return s.Live() || s == Restarting }
