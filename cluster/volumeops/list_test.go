// SPDX-License-Identifier: BSD-2-Clause

package volumeops

import (
	"testing"

	"satld/internal/model/volumeapi"
)

// TestNamesakes checks which volumes of one name get a warning.
func TestNamesakes(t *testing.T) {
	running, stopped := []volumeapi.VolumeUser{{Running: true}}, []volumeapi.VolumeUser{{}}
	for name, c := range map[string]struct {
		a, b volumeapi.Volume
		warn bool
	}{
		"a lost node returned":      {volumeapi.Volume{Users: running}, volumeapi.Volume{Users: stopped}, true},
		"a global service":          {volumeapi.Volume{Users: running}, volumeapi.Volume{Users: running}, false},
		"a move":                    {volumeapi.Volume{Users: running}, volumeapi.Volume{Problem: "it is moving"}, false},
		"tasks that run everywhere": {volumeapi.Volume{Labels: map[string]string{volumeapi.PlacementLabel: volumeapi.PlaceAnywhere}}, volumeapi.Volume{}, false},
	} {
		list := []volumeapi.Volume{c.a, {Name: "other"}, c.b}
		warnOfNamesakes(list)
		if len(list[0].Warnings) > 0 != c.warn || len(list[2].Warnings) > 0 != c.warn || len(list[1].Warnings) > 0 {
			t.Errorf("%s: %+v", name, list)
		}
	}
}
