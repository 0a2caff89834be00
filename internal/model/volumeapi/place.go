// SPDX-License-Identifier: BSD-2-Clause

package volumeapi

import "strings"

// PlacementLabel is the volume label whose only value, PlaceAnywhere, lets tasks leave the volume's node.
const (
	PlacementLabel = "satl.volume.placement"
	PlaceAnywhere  = "any"
)

// HoldsTasks reports whether tasks stay on the node of a volume with these labels and driver options.
func HoldsTasks(labels, options map[string]string) bool {
	return labels[PlacementLabel] != PlaceAnywhere && !Elsewhere(options)
}

// Elsewhere reports whether the data of a volume with these driver options is on a file server, or in memory.
func Elsewhere(options map[string]string) bool {
	if HasOwnFiles(options) {
		return false
	}
	kind, device := options["type"], options["device"]
	return kind == "tmpfs" || !strings.HasPrefix(device, "/") || strings.HasPrefix(device, "//")
}

// HasOwnFiles reports whether a volume with these driver options stores its files, and does not mount them from another place.
func HasOwnFiles(options map[string]string) bool {
	return options["type"] == "" && options["device"] == ""
}
