// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"crypto/rand"
	"encoding/hex"

	"satld/swarmspec"
)

// newContainerID returns the ID of a container of `run`.
func newContainerID() string {
	var raw [32]byte
	_, _ = rand.Read(raw[:]) // never fails
	return swarmspec.WithLetter(hex.EncodeToString(raw[:]))
}

// idOfTask returns the ID that a task's container has on this node, or will get.
func (reg *registry) idOfTask(taskID string) string {
	if c, ok := reg.byID(swarmspec.TaskHash(taskID)); ok {
		return c.id
	}
	return swarmspec.ContainerID(taskID)
}
