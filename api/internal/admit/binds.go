// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"

	"satld/internal/model/volumeapi"
)

// checkBindPlacement checks the label that lets tasks leave their directories.
func checkBindPlacement(value string) string {
	if value == volumeapi.PlaceAnywhere {
		return ""
	}
	return fmt.Sprintf("must be %s, not %q", volumeapi.PlaceAnywhere, value)
}
