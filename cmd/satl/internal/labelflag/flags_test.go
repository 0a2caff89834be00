// SPDX-License-Identifier: BSD-2-Clause

package labelflag

import (
	"testing"

	"satld/executor"
	"satld/healthcheck"
	"satld/internal/host/platform"
	"satld/volume"
)

func TestLabelFlagsSetKnownLabels(t *testing.T) {
	for _, f := range ServiceFlags {
		if !f.Service && !healthcheck.IsLabel(f.Label) && !healthcheck.IsReadyLabel(f.Label) && f.Label != platform.ImageLabel && f.Label != executor.LabelStopCommand {
			t.Errorf("--%s sets %s, which the daemon does not know", f.Name, f.Label)
		}
	}
}

func TestVolumeFlagsSetKnownLabels(t *testing.T) {
	values := map[string]string{"schedule": "daily:7", "duration": "5s", "command": "true"}
	for _, f := range VolumeFlags {
		if err := volume.CheckLabels(map[string]string{f.Label: values[f.value]}, nil); err != nil {
			t.Errorf("--%s: %v", f.Name, err)
		}
	}
}
