// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"testing"

	"satld/jail/internal/oci"
	"satld/jail/internal/runc"
)

func TestRuntimesReadTheReleasedDefaults(t *testing.T) {
	if oci.DefaultTermSize != &DefaultTermSize || runc.MaskedPaths != &MaskedPaths || runc.ReadonlyPaths != &ReadonlyPaths {
		t.Error("an assignment to a released variable would not reach the runtimes")
	}
}
