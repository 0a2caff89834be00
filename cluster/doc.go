// SPDX-License-Identifier: BSD-2-Clause

// Package cluster makes this machine a node of a cluster. A Node runs the agent, and on a
// manager also the replicated store and, while it leads, SwarmKit's manager components with our
// allocator and orchestrator. It decides nothing about containers and their health, which is up to
// package executor, nor about traffic to other nodes, which is up to package peers.
//
// # Memberships
//
// A Node holds one membership at a time: its part in one cluster, in one role. A join, a leave and
// a change of role or address end it, and the next one is opened from the state directory. The next cluster's
// files are prepared beside the current ones; one rename decides the change (state_dir.go).
//
// After a leave the node is inactive: its store has only the networks of this node, and the API
// refuses everything else about clusters, until a request creates a service, secret, config or
// overlay network. A locked manager has a membership that knows no other node (unlock.go), and so has a
// clone (clone.go).
//
// A membership only connects and runs its parts, each a type of its own: leadership, taskAgent,
// raftJoiner, readiness, certRenewer, and those of the packages in allocator/ and internal/.
package cluster
