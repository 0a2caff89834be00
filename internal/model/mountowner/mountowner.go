// SPDX-License-Identifier: BSD-2-Clause

// Package mountowner describes a directory that a task mounts for writing, but whose owner and mode keep its user out.
// The task's node finds that when the task crashes, and the status explains it.
package mountowner

import (
	"fmt"
	"io/fs"
)

// UserAndGroup is a user and a group.
type UserAndGroup struct {
	UID int `json:"uid"`
	GID int `json:"gid"`
}

func (id UserAndGroup) String() string { return fmt.Sprintf("%d:%d", id.UID, id.GID) }

// MayWrite reports whether a user may create files in a directory. It knows neither further groups nor ACLs.
func (id UserAndGroup) MayWrite(owner UserAndGroup, mode fs.FileMode) bool {
	const writeAndSearch = 0o3
	switch {
	case id.UID == 0:
		return true
	case id.UID == owner.UID:
		mode >>= 6
	case id.GID == owner.GID:
		mode >>= 3
	}
	return mode&writeAndSearch == writeAndSearch
}

// UnwritableMount is a directory that a task has mounted for writing, and that belongs to another user.
type UnwritableMount struct {
	Target string       `json:"target"`           // in the task
	Source string       `json:"source"`           // on its node
	Volume string       `json:"volume,omitempty"` // "" for a bind mount
	Owner  UserAndGroup `json:"owner"`
	User   UserAndGroup `json:"user"`
}
