// SPDX-License-Identifier: BSD-2-Clause

// Package orchestrator keeps replicated and global services in line with their
// specs: it restarts failed tasks, performs rolling updates and rollbacks, and
// maintains the number of replicas. It also runs jobs (jobPlanner), and deletes ended tasks.
//
// Plan decides everything. It is a pure function of the time and of what the
// store holds about one service, and returns the changes to make, or the time
// of the next look. Orchestrator applies the changes and plans again until
// nothing is left to do. All state is in the store, so a new leader continues
// where the last one stopped. What SwarmKit's objects have no field for is kept
// in labels on the tasks (see labels.go).
//
// For a service that is no job, Plan puts the tasks into slots (type snapshot) and asks the planners in this
// order. The first that has anything to do decides alone:
//
//   - clockPlanner moves timestamps that lie in the future back to now.
//   - absencePlanner stops the tasks of Down nodes once successors serve, or gives them their slots back.
//   - canaryPlanner promotes canaries when their phase has ended, and stops outdated ones.
//   - relabelPlanner and resizePlanner change labels and limits of running tasks in place.
//   - restartPlanner gives each task that ended or lost its node one successor,
//     unless the restart budget is exhausted, and starts successors when due.
//   - crowdingPlanner stops new tasks that have the room which others need more.
//   - rolloutPlanner replaces tasks of older specs, some slots at a time. When
//     too many new tasks fail, it pauses the rollout or rolls it back. In the
//     canary phase it starts some new tasks, and stops no old one. It starts none while a job holds it back (jobGate).
//   - drainPlanner moves tasks away from draining nodes, some at a time.
//   - replicaPlanner fills missing slots and removes surplus ones.
//   - balancePlanner moves tasks to nodes that have fewer, if the service wants that.
//
// The changes of every planner pass spareLast, which keeps them from stopping the last serving task.
//
// A Change is written in full, and only if the service and the tasks that it is based on have not
// changed. After a write of unknown outcome, the store is read again.
//
// With start-first, the old task is stopped once the new one is proven. With stop-first, the new
// task is prepared, the old one stopped, and the new one started, so an image that cannot be pulled
// costs nothing. No more serving tasks are stopped at a time than the parallelism allows, including
// those that a superseded rollout stopped. If the clock is set forward by minStep or more, the time
// limits of rollouts begin again.
//
// A running task on a drained node gets a stand-in: a task of the same spec and slot on another
// node, which restarts and rollouts do not see. It becomes the successor when it serves, or when
// the old task ends, loses its node or reaches the deadline. Traffic ignores a node's
// availability: a task serves until it is stopped. A node that shuts down counts as drained (shutdown.go).
//
// Three words are used throughout. A task is live if it should run, whether or
// not it does, and is not absent. It is outdated if it runs an older spec of its service. A new task
// is proven once it has served for the rollout's monitoring window.
//
// The rules are in docs/reference/health/rollouts.md, docs/reference/health/replacement.md and docs/reference/canaries.md.
package orchestrator
