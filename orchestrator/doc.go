// SPDX-License-Identifier: BSD-2-Clause

// Package orchestrator keeps replicated and global services in line with their
// specs: it restarts failed tasks, performs rolling updates and rollbacks, and
// maintains the number of replicas. It also runs jobs, and deletes ended tasks.
//
// Plan decides everything. It is a pure function of the time and of what the
// store holds about one service, and returns the changes to make, or the time
// of the next look. Orchestrator applies the changes and plans again until
// nothing is left to do.
//
// A Change is written in full, and only if the service and the tasks that it is based on have not
// changed. After a write of unknown outcome, the store is read again.
//
// # State
//
// All state is in the store, so a new leader continues where the last one stopped. Plan decodes it into a
// snapshot: a [taskstate.State] for each task, and a [rolloutstate.State] for the service. Planners read and change
// the fields of these. Only those two packages know how they are stored, in labels and in the message of the update's status.
//
// # Planners of a service
//
// Plan puts the tasks into slots and asks the planners in this order. The first that has anything to do
// decides alone. Names such as Restart and Drain are fields of [taskstate.State]. Each stop or removal also sets Stop.OrderedAt.
//
//  1. clockPlanner moves timestamps of tasks that lie in the future back to now. It changes nothing else.
//  2. absencePlanner stops a task of a Down node once a successor serves. If the node is back first, it
//     clears Absent, removes the successors, and gives the task their Restart.Used and their Origin.SpecVersion.
//     It also stops a task again whose order [Recall] has taken back.
//  3. canaryPlanner stops outdated canaries, and changes the Rollout of the others: their traffic, and their promotion.
//  4. relabelPlanner changes the service labels of running tasks in place, and gives them the ID of their replica.
//     It also tells tasks whether the probe of their image has passed in the service.
//  5. resizePlanner changes the limits and reservations of running tasks in place, and their Resize.
//  6. restartPlanner stops each task that has ended or lost its node, or marks it as Absent. It creates one successor or
//     promotes the stand-in, within the restart budget, and starts successors when they are due. It changes Restart,
//     Awaits and Stop.Misplaced. In Rollout it records whether a task that has ended was proven or has failed.
//  7. crowdingPlanner stops new tasks that have the room which others need more, and sets Stop.Evicted.
//  8. rolloutPlanner creates tasks of the new spec and stops outdated ones, some slots at a time, and changes their Rollout and Placement.
//     It is the only one that changes the service: the rollout's state, the outcome of its revision, the target of a
//     rollback and, when it rolls back, the spec. It creates no task while a job holds it back (jobGate), and
//     stops no old task in the canary phase.
//  9. drainPlanner creates and removes stand-ins for tasks on draining nodes, and changes Drain. When a stand-in
//     may take over, it replaces the old task as restartPlanner does.
//  10. reliefPlanner creates stand-ins for the unhealthy tasks of a service with the preset.
//  11. replicaPlanner creates tasks in empty slots, and removes those of surplus slots (see awaitingRepair). For a
//     global service it stops the tasks of nodes that are not eligible, and deletes those of removed nodes.
//  12. balancePlanner creates a task on a node that has fewer, if the service wants that. It then stops the old
//     task or the new one, and changes Rebalance.
//
// For the migration of a Compose project, migrationPlanner comes second. It decides about attempts as jobPlanner
// does (attempt.go), and the others leave these alone.
//
// The changes of every planner pass allowedStops, which keeps the last serving task (lasttask.go) and the quorum (members.go).
//
// # Planners of a job
//
// For a job, jobPlanner takes these steps instead, by the same rule:
//
//  1. clockPlanner, as above.
//  2. planTasks starts, stops, replaces and retries the tasks that exist. It changes Job, Restart, Awaits and Drain.
//  3. planSlots creates the first task of further slots.
//  4. planSchedule begins the next run when it is due. It is the only one that changes the service.
//
// # Replacements
//
// A planner says which task should go, why, and when it has its turn. One state machine (replacement.go) does the rest:
//
//	place    the scheduler finds a node for the successor, in an update also in the old task's room
//	prepare  that node gets the image and checks all that the task needs; if the two cannot overlap, the old one stops now
//	prove    the successor serves for a window, and its node answers
//	stop     the old task stops, if allowedStops agrees
//
// A successor fails if it ends, loses its node or misses the deadline of a step. The cause (causes.go) decides only this:
//
//	cause      the two overlap                     window       if the successor fails     the old task goes anyway   mark
//	update     with start-first, if there is room  monitor      the failure action         never (3)                  Rollout.ID
//	canary     always                              promotion    the failure action         never                      Rollout.ID, Canary
//	drain      with start-first or other replicas  monitor (1)  another one after a delay  at the deadline (2)        Drain.StandsInFor
//	shutdown   as in a drain                       none         one more at once           when its node stops it     Drain.StandsInFor
//	relief     with start-first                    none         the old task stops         in its turn, if stop-first Drain.StandsInFor
//	rebalance  always, or it does not move         monitor      another one after an hour  never                      Rebalance.Replaces
//	absence    always: nothing can stop it         none         the restart policy         if its volume is taken     Absent, on the old task
//
//	(1) At most a tenth of the deadline.
//	(2) Earlier if it cannot move: it is global, its data is on the node, or all other nodes have its host port in use.
//	(3) With stop-first, at once if it has yet to get a node and create its data.
//
// The order is that of the service's description (package traits): data rules an overlap out, unless the user has chosen
// start-first for updates. The marks differ because earlier releases read them.
//
// A successor with Drain.StandsInFor is a stand-in, which restarts and rollouts do not see. It also takes over when
// the old task ends or loses its node. Traffic ignores a node's availability: a task serves until it is stopped.
//
// No more serving tasks are stopped at a time than the parallelism allows, including those that a superseded rollout
// stopped. If the clock is set forward by minStep or more, the time limits begin again.
//
// # Terms
//
// A task is live if it should run, whether or not it does, and is not absent. It is outdated if it runs an
// older spec of its service. A new task is proven once it has served for the rollout's monitoring window.
// With the preset its node must also have seen it pass again, and it stays watched until the update ends (rollout_preset.go).
//
// The rules are in docs/reference/health/rollouts.md, docs/reference/health/replacement.md and docs/reference/canaries.md.
package orchestrator
