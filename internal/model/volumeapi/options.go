// SPDX-License-Identifier: BSD-2-Clause

package volumeapi

import (
	"maps"
	"slices"

	"github.com/docker/go-units"
)

// fixedOptions are the driver options that only a new volume can get, with what to do instead.
var fixedOptions = map[string]string{
	"type": "create another volume", "device": "create another volume", "o": "create another volume",
	"owner":     "run chown in a container that uses the volume",
	"mode":      "run chmod in a container that uses the volume",
	"nodatacow": "btrfs only applies it to new files. Export the volume, and import it with this option",
}

// IsFixedOption reports whether only a new volume can get a driver option.
func IsFixedOption(name string) bool { return fixedOptions[name] != "" }

// InsteadOfChanging returns what to do instead of changing a fixed option.
func InsteadOfChanging(name string) string { return fixedOptions[name] }

// ChangedOptions returns the requested driver options that a volume does not have.
func ChangedOptions(options, requested map[string]string) (changed []string) {
	for _, name := range slices.Sorted(maps.Keys(requested)) {
		if have, ok := options[name]; !ok || !sameOption(name, have, requested[name]) {
			changed = append(changed, name)
		}
	}
	return changed
}

// sameOption reports whether two values of an option mean the same: 1g is 1024M.
func sameOption(name, a, b string) bool {
	if name == "size" {
		x, errX := units.RAMInBytes(a)
		y, errY := units.RAMInBytes(b)
		return errX == nil && errY == nil && x == y
	}
	return a == b
}
