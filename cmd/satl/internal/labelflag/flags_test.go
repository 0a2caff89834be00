// SPDX-License-Identifier: BSD-2-Clause

package labelflag

import (
	"slices"
	"testing"

	"satld/executor"
	"satld/healthcheck"
	"satld/internal/host/platform"
	"satld/internal/model/route"
	"satld/volume"
)

func TestLabelFlagsSetKnownLabels(t *testing.T) {
	others := []string{platform.ImageLabel, executor.LabelStopCommand, route.LabelPort}
	for _, f := range ServiceFlags {
		if !f.Service && !healthcheck.IsLabel(f.Label) && !healthcheck.IsReadyLabel(f.Label) && !slices.Contains(others, f.Label) {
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
