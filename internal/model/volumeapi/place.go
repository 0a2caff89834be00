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
	kind, device := options["type"], options["device"]
	if kind == "" && device == "" {
		return false
	}
	return kind == "tmpfs" || !strings.HasPrefix(device, "/") || strings.HasPrefix(device, "//")
}
