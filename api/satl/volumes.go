// SPDX-License-Identifier: BSD-2-Clause

package satl

import "time"

// VolumeSnapshot is an element of the response of GET /satl/v1/volumes/{name}/snapshots, and the
// response to a request for a new one.
type VolumeSnapshot struct {
	Name     string
	Created  time.Time
	Schedule string `json:",omitempty"` // "hourly", "daily" ...; "" if it was requested
}

// SnapshotVolume is the request of POST /satl/v1/volumes/{name}/snapshots.
type SnapshotVolume struct {
	Name string // "" is a name made of the time
}

// CloneVolume is the request of POST /satl/v1/volumes/{name}/clone.
type CloneVolume struct {
	Name     string // of the new volume
	Snapshot string // "" is the present data
}

// UpdateVolume is the request of POST /satl/v1/volumes/{name}/update.
type UpdateVolume struct {
	AddLabels    map[string]string
	RemoveLabels []string
	Options      map[string]string `json:",omitempty"` // driver options to change, such as size
}

// MoveVolume is the request of POST /satl/v1/volumes/{name}/move.
type MoveVolume struct {
	Node string // name or ID
}
