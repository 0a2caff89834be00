// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"satld/internal/model/volumeapi"
)

// PlacementLabel is the label that says which nodes a task with a volume may run on. The only
// value is PlaceAnywhere; without the label, tasks return to the node that has the volume.
const (
	PlacementLabel = volumeapi.PlacementLabel
	PlaceAnywhere  = volumeapi.PlaceAnywhere
)

// HoldsTasks reports whether tasks with a volume stay on its node. Its labels and driver options are
// those of the volume or of a mount that creates it.
func HoldsTasks(labels, options map[string]string) bool {
	return volumeapi.HoldsTasks(labels, options)
}

// Elsewhere reports whether a volume with these driver options has no data on the disks of its
// node: the data is on a file server, or in memory.
func Elsewhere(options map[string]string) bool {
	return volumeapi.Elsewhere(options)
}
