// SPDX-License-Identifier: BSD-2-Clause

// Package volumeapi has the types about volumes that both clients (api/satl) and nodes
// (cluster/volumeops) exchange. It imports nothing of the daemon.
//
// It also matches the names of volumes with the sources of mounts, when there is no task to expand their templates for.
package volumeapi

import (
	"time"

	"satld/internal/model/diskspace"
)

// FailingLabel is the engine label in which a node names, with commas, up to MaxFailing volumes whose last scheduled
// snapshot has failed.
const (
	FailingLabel = "satl.snapshots.failing"
	MaxFailing   = 10
)

// HeldLabel is the engine label in which a node says what keeps it from destroying the datasets of removed containers.
const HeldLabel = "satl.zfs.held"

// Volume is an element of the response of GET /satl/v1/volumes: a volume on one node.
type Volume struct {
	Name       string
	NodeID     string
	Node       string // the node's name
	Storage    string // "directory", "btrfs", "zfs" or "device"
	Mountpoint string `json:",omitempty"` // where the data is on its node
	Created    time.Time
	Labels     map[string]string
	Options    map[string]string
	Size       int64           // bytes that the data takes; -1 is unknown
	Users      []VolumeUser    // containers that have the volume, running or not
	Snapshots  int             // how many there are
	Last       *time.Time      `json:",omitempty"` // when the newest snapshot was taken
	Problem    string          `json:",omitempty"` // why the volume cannot be used now, and what to do
	Warnings   []string        `json:",omitempty"` // what needs attention though the volume can be used
	Space      diskspace.Level `json:",omitempty"` // "low" or "full" if it is short of space; Warnings then has the numbers
	Waiting    []VolumeWaiter  `json:",omitempty"` // tasks that cannot start without the volume
}

// VolumeUser is a container that has a volume.
type VolumeUser struct {
	ID      string
	Name    string // such as "web.1" for a task
	TaskID  string `json:",omitempty"`
	Running bool
}

// VolumeWaiter is a task that waits for a volume.
type VolumeWaiter struct {
	TaskID string
	Name   string // such as "db.1"
	Reason string
}

// RollbackVolume is the request of POST /satl/v1/volumes/{name}/rollback.
type RollbackVolume struct {
	Snapshot string
	Force    bool // also if newer snapshots are lost
}

// VolumeProgress is a line of the response to the requests for a move and a rollback, which end
// when the tasks run again. The last line has Done or Error.
type VolumeProgress struct {
	Status string        `json:",omitempty"` // such as "copying"
	Bytes  int64         `json:",omitempty"` // copied so far
	Down   time.Duration `json:",omitempty"` // from the request to stop the tasks until all of them ran again
	Done   bool          `json:",omitempty"`
	Error  string        `json:",omitempty"`
}
