// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// newContainerID returns the ID of a container of `run`.
func newContainerID() string {
	var raw [32]byte
	_, _ = rand.Read(raw[:]) // never fails
	return withLetter(hex.EncodeToString(raw[:]))
}

// taskContainerID returns the ID of a task's container. It is derived from the task's ID, so a
// repeated creation finds the container.
func taskContainerID(taskID string) string { return withLetter(taskHash(taskID)) }

// taskHash returns the ID that earlier releases gave to a task's container.
func taskHash(taskID string) string {
	sum := sha256.Sum256([]byte("satl task " + taskID))
	return hex.EncodeToString(sum[:])
}

// withLetter makes sure that the short form of an ID has a letter. That is the container's host
// name, and resolvers take a name of digits for an address.
func withLetter(id string) string {
	if strings.ContainsAny(shortID(id), "abcdef") {
		return id
	}
	return "a" + id[1:]
}

// idOfTask returns the ID that a task's container has on this node, or will get.
func (reg *registry) idOfTask(taskID string) string {
	if c, ok := reg.byID(taskHash(taskID)); ok {
		return c.id
	}
	return taskContainerID(taskID)
}
