// SPDX-License-Identifier: BSD-2-Clause

// Package cause lists why satld stops or replaces a task. Its table says how the replacements for these causes differ.
package cause

// Cause is why a task should go.
type Cause int

// None is no cause.
const None Cause = 0

// Rules is a row of the table.
type Rules struct {
	Text      string
	Successor Successor
	Overlap   Overlap
	Window    Window
	NoRoom    NoRoom
	OldStops  OldStops
}

// With these causes, the old task stays until its successor is far enough.
var (
	Update    = define(Rules{Text: "slot is updated", Successor: InRollout, Overlap: AsInRollout, Window: RolloutWindow, NoRoom: ShareRoom})
	Canary    = define(Rules{Text: "slot gets a canary", Successor: InRollout, Overlap: AsInRollout, Window: RolloutWindow, OldStops: AfterPromotion})
	Drain     = define(Rules{Text: "task leaves a draining node", Successor: StandIn, Overlap: IfStartFirstOrReplicated, Window: DrainWindow, NoRoom: FreePort})
	Shutdown  = define(Rules{Text: "task leaves a node that shuts down", Successor: StandIn, Overlap: IfStartFirstOrReplicated, OldStops: OnceProven})
	Relief    = define(Rules{Text: "task is unhealthy", Successor: StandIn, Overlap: IfStartFirst, OldStops: OnceProven})
	Rebalance = define(Rules{Text: "task moves to another node", Successor: Move, Overlap: UnlessSingleton, Window: WhileOldServes})
	Absence   = define(Rules{Text: "absent task is replaced", Overlap: Always})
)

// With these causes, the task goes at once.
var (
	Recalled        = define(Rules{Text: "task was replaced, and its order to stop was taken back"})
	NodeLost        = define(Rules{Text: "task's node is lost"})
	VolumeLost      = define(Rules{Text: "task's volume is on another node"})
	Misplaced       = define(Rules{Text: "assigned node no longer meets constraints"}) // Docker's text
	Ineligible      = define(Rules{Text: "node is not eligible"})
	Ended           = define(Rules{Text: "task ended"})
	Completed       = define(Rules{Text: "new task has completed"})
	Superseded      = define(Rules{Text: "update or run is superseded"})
	Duplicate       = define(Rules{Text: "slot has two tasks"})
	Discarded       = define(Rules{Text: "canary is discarded"})
	Evicted         = define(Rules{Text: "another task of the service needs its room on the node"})
	Surplus         = define(Rules{Text: "surplus slot"})
	Unneeded        = define(Rules{Text: "task is not needed"})
	Unfit           = define(Rules{Text: "task is replaced before its start"})
	FailedSuccessor = define(Rules{Text: "successor has failed"})
	NodeReturned    = define(Rules{Text: "task's node is back"})
	Interrupted     = define(Rules{Text: "attempt has ended"})
	TimedOut        = define(Rules{Text: "job has timed out"})
	ServiceRemoved  = define(Rules{Text: "service was removed"})
	ServiceStopped  = define(Rules{Text: "service was stopped"})
)

// table has the rules by cause. A Set has room for 64 of them.
var table = []Rules{None: {}}

func define(r Rules) Cause {
	table = append(table, r)
	return Cause(len(table) - 1)
}

// Rules returns the row of a cause.
func (c Cause) Rules() Rules { return table[c] }

// String implements fmt.Stringer.
func (c Cause) String() string { return table[c].Text }

// Successor says how a successor is marked, takes over and fails. The marks differ because earlier releases read them.
type Successor int

// The kinds of successors.
const (
	Restarted Successor = iota // an ordinary task; the restart policy applies to it
	InRollout                  // it has Rollout.ID; if it fails, the failure action applies
	StandIn                    // it has Drain.StandsInFor, and restarts and rollouts do not see it; if it fails, it is removed
	Move                       // it has Rebalance.Replaces; if it fails or cannot overlap, it is stopped
)

// Overlap says when a successor starts before the old task stops. Data rules that out, unless the rule is Always.
type Overlap int

// The rules for an overlap.
const (
	IfStartFirst             Overlap = iota // if updates start first
	IfStartFirstOrReplicated                // also if copies of the task already run side by side
	UnlessSingleton                         // on another node; see traits.Description.Singleton
	AsInRollout                             // by the order of the present update or rollback
	Always                                  // nothing can stop the old task
)

// Window says how long a successor must serve before the old task stops.
type Window int

// The windows.
const (
	NoWindow       Window = iota // the old task cannot wait, or is of no use
	RolloutWindow                // the monitoring window of the present update or rollback
	DrainWindow                  // that of updates, but at most a tenth of the drain's deadline
	WhileOldServes               // that of updates, unless the old task has ceased to serve
)

// NoRoom says what happens if the successor finds no node.
type NoRoom int

// The answers to a lack of room.
const (
	AwaitRoom NoRoom = iota
	ShareRoom        // it is prepared in the old task's room
	FreePort         // the old task stops if all other nodes have its host port in use
)

// OldStops says when the leader stops the old task.
type OldStops int

// The times of that stop.
const (
	WhenNeeded     OldStops = iota // once the successor is proven or, if the two cannot overlap, prepared
	OnceProven                     // if the two cannot overlap, its node stops it in its own time
	AfterPromotion                 // of a successor InRollout, when the cause has become Update
)

// Set is a set of causes.
type Set uint64

// With returns the set with one more cause.
func (s Set) With(c Cause) Set { return s | 1<<c }

// Has reports whether a cause is in the set.
func (s Set) Has(c Cause) bool { return s&(1<<c) != 0 }
