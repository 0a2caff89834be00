// SPDX-License-Identifier: BSD-2-Clause

// Package peers finds out what this node can know about the tasks on other nodes: what their nodes say, and
// whether it reaches them. condition.Pick decides from that which of them get traffic.
//
// Each node reports to the managers which of its tasks serve, as soon as that
// changes. It reports to all nodes if it has no manager, or one does not answer in time.
// A manager's Editor joins these reports with its store in a Directory,
// which each worker reads with a Follower. Each node's Observer also polls the nodes
// that have tasks in the directory, and so notices the ones that it cannot
// reach. A Detector notices a lost machine before the polls do, and Losses has the broken data paths.
// None of this is shared with other nodes. A node that the leader marks down keeps its traffic while it answers polls.
//
// All of these pass on only what has changed, as Items. A task that has no overlay address, and
// that no other task requires, is not in the directory, and its changes reach no worker.
//
// The package does no I/O of its own: package peertraffic carries the calls, and
// package traffic acts on the results.
//
// A report also has the stage of each task that is being stopped, which a Confirmer sends to every
// reachable node. One that does not answer is polled even if it has no tasks. If the store has a task
// as RUNNING before its node's report says so, it counts as serving until that node has answered a new poll.
//
// hashicorp/memberlist (0.5.3) cannot replace the Detector. With its LAN settings a failed probe
// takes 1 s and the suspicion at least 4 s more, and only the end of that is an event. Shorter times
// would remove busy nodes, because a process has to answer. It also needs its own UDP and TCP port
// and a shared key, or a transport over our connections, and a second list of members.
package peers
