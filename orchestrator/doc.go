// SPDX-License-Identifier: BSD-2-Clause

// Package orchestrator keeps services in line with their specs: it restarts failed tasks, performs rolling updates and
// rollbacks, drains nodes and maintains the number of replicas. It also runs jobs, and deletes ended tasks.
//
// [Plan] decides everything. It is a pure function of the time and of a [View] of one service, and returns the changes
// to make, or the time of the next look. [Orchestrator] writes each [Change] in full, and only if the service and the tasks
// that it is based on have not changed. It then plans again, until nothing is left to do. All state is in the
// store, so a new leader continues where the last one stopped. Only packages taskstate and rolloutstate know how it is stored.
//
// # A plan
//
//  1. Package snapshot gives each task its role, from Ended to Serving, and the causes for which it has to go.
//  2. Planners return intents: replace this task or stop it, with a cause and a deadline, or write something else. They do not
//     call each other. The first whose intents come to a change decides alone.
//  3. intent.Execute takes the next step of each replacement, and asks the guard about each stop. Nothing else orders
//     a stop. It returns the changes, and the guard's refusals, which the status of a rollout or a drain shows.
//
// A replacement takes the same four steps for any cause. Its successor fails if it ends, loses its node or misses the deadline of a step.
//
//	place    the scheduler finds a node for the successor
//	prepare  that node gets the image and checks all that the task needs; if the two cannot overlap, the old one stops now
//	prove    the successor serves for a window, and its node answers
//	stop     the old task stops, if the guard agrees
//
// # Where each rule is
//
//	whether the service can rely on a task      the table roles in internal/snapshot/role.go
//	what a role leaves open, such as Prepared   package task, and the methods in internal/snapshot/task.go
//	the causes for which a task has to go       the table departures in internal/snapshot/role.go
//	a cause, and how its replacements differ    the table in internal/cause/cause.go: kind of successor, overlap, window
//	what each rule for an overlap means         internal/snapshot/overlap.go
//	the steps, and when a successor is proven   internal/intent/replace.go
//	how long a start may take                   internal/snapshot/deadline.go
//	which tasks get a stand-in, and why         standInCause in drain.go
//	when the last serving task may stop         the table exceptions in internal/guard/last.go
//	when a member may stop                      isBound in internal/guard/guard.go
//	which slots a scale-down removes            internal/snapshot/surplus.go
//	which slots a rollout replaces, and when    internal/rollout/slots.go
//	which new tasks need no window              internal/snapshot/pace.go
//	the size of a wave, and its second try      internal/rollout/waves.go
//	when a task of a wave waits for memory      internal/rollout/memory.go
//	when a rollout fails, and what follows      internal/rollout/failures.go
//	when a dependency excuses a failure         internal/snapshot/excuse.go
//	canaries; the job that an update waits for  internal/rollout/canary.go; internal/snapshot/gate.go
//	which new tasks are evicted for room        internal/rollout/crowding.go
//	jobs and migrations                         internal/job
//	restarts, drains, unhealthy tasks, moves    restarts.go, drain.go, unhealthy.go, balance.go
//	tasks of Down nodes; changes in place       absent.go; inplace.go
//	tasks of a stopped Compose service          suspend.go
//	the planners, and their order               plan.go
//
// A new cause of replacement is a row in cause.go. If its successor is a stand-in, a case in standInCause says when it applies.
//
// The rules for users are in docs/reference/health/rollouts.md, docs/reference/health/replacement.md and docs/reference/canaries.md.
package orchestrator
