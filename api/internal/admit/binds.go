// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"

	"satld/volume"
)

// checkBindPlacement checks the label that lets tasks leave their directories.
func checkBindPlacement(value string) string {
	if value == volume.PlaceAnywhere {
		return ""
	}
	return fmt.Sprintf("must be %s, not %q", volume.PlaceAnywhere, value)
}
