// SPDX-License-Identifier: BSD-2-Clause

// Package swarmspec reads SwarmKit's networks, services and tasks in the same way on the leader,
// in the API and on the node that runs a task.
package swarmspec

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// FromCluster stands in a spec for the credentials of an image that is in no registry, but on nodes of the
// cluster. Clients do not see it, and a difference in credentials alone replaces no tasks. For satlds that do not
// know it, it is an X-Registry-Auth header without credentials.
const FromCluster = "eyJzZXJ2ZXJhZGRyZXNzIjoiY2x1c3RlciJ9"

// ContainerID returns the ID of a task's container. It is derived from the task's ID, so a
// repeated creation finds the container.
func ContainerID(taskID string) string { return WithLetter(TaskHash(taskID)) }

// TaskHash returns the ID that earlier releases gave to a task's container.
func TaskHash(taskID string) string {
	sum := sha256.Sum256([]byte("satl task " + taskID))
	return hex.EncodeToString(sum[:])
}

// WithLetter makes sure that the short form of an ID has a letter. That is the container's host
// name, and resolvers take a name of digits for an address.
func WithLetter(id string) string {
	if strings.ContainsAny(id[:min(len(id), 12)], "abcdef") {
		return id
	}
	return "a" + id[1:]
}
