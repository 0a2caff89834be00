// SPDX-License-Identifier: BSD-2-Clause

package traits

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"
)

func TestMembersHaveDataOfTheirOwn(t *testing.T) {
	mounts := func(kind api.Mount_MountType, source string, readOnly bool) []api.Mount {
		return []api.Mount{{Type: kind, Source: source, Target: "/data", ReadOnly: readOnly}}
	}
	const volume, bind = api.MountTypeVolume, api.MountTypeBind
	for name, c := range map[string]struct {
		spec Spec
		want bool
	}{
		"a volume for each slot":    {Spec{Mounts: mounts(volume, "db{{.Task.Slot}}", false)}, true},
		"a directory for each slot": {Spec{Mounts: mounts(bind, "/srv/{{ .Task.Slot }}", false)}, true},
		"one replica on each node":  {Spec{Mounts: mounts(volume, "db", false), PerNode: 1}, true},
		"one volume":                {Spec{Mounts: mounts(volume, "{{.Service.Name}}", false)}, false},
		"a volume for each task":    {Spec{Mounts: mounts(volume, "{{.Task.ID}}", false), PerNode: 1}, false},
		"settings for each slot":    {Spec{Mounts: mounts(bind, "/etc/app{{.Task.Slot}}", true)}, false},
		"a proxy's logs":            {Spec{Mounts: mounts(bind, "/srv/logs", false), PerNode: 1}, false},
		"a global agent":            {Spec{Mounts: mounts(volume, "db{{.Task.Slot}}", false), Global: true}, false},
		"a job":                     {Spec{Mounts: mounts(volume, "db{{.Task.Slot}}", false), JobMode: true}, false},
	} {
		if got := Describe(c.spec, Seen{}).Members; got != c.want {
			t.Errorf("%s: members %v, want %v", name, got, c.want)
		}
	}
}
