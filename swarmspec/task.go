// SPDX-License-Identifier: BSD-2-Clause

// Package swarmspec reads SwarmKit's networks, services and tasks in the same way on the leader,
// in the API and on the node that runs a task.
package swarmspec

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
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

// Time converts a time of the store. One that is absent or invalid is the zero time.
func Time(ts *gogotypes.Timestamp) time.Time {
	at, err := gogotypes.TimestampFromProto(ts)
	if err != nil {
		return time.Time{}
	}
	return at
}

// Duration converts a duration of the store. One that is absent or out of range is 0.
func Duration(d *gogotypes.Duration) time.Duration {
	v, err := gogotypes.DurationFromProto(d)
	if err != nil {
		return 0
	}
	return v
}
