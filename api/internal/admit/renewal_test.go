// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"strings"
	"testing"

	"satld/internal/model/replica"
)

func TestRenewalNamesWhatItLeavesBehind(t *testing.T) {
	for name, c := range map[string]struct {
		container string
		unnamed   []replica.Volumes
		forced    uint64
		want      string
	}{
		"named volume":   {presetVolume, nil, 1, "add `hostname: c47a09e1b2d3`"},
		"unnamed volume": {"", []replica.Volumes{{"/db": "0123"}}, 1, "satl volume clone 0123 NAME"},
		"two replicas":   {"", []replica.Volumes{{"/db": "0123"}, {"/db": "4567"}}, 1, "satl volume clone 4567 NAME"},
		"fixed hostname": {presetVolume + `"Hostname":"mq",`, nil, 1, ""},
		"no data":        {"", nil, 1, ""},
		"no renewal":     {presetVolume, []replica.Volumes{{"/db": "0123"}}, 0, ""},
	} {
		current, _ := storeWithPreset(t, presetSpec(t, c.container, `"Labels":{"satl.replica":"c47a09e1b2d3"},`), nil, nil)
		next := current.Spec.Copy()
		next.Annotations.Labels, next.Task.ForceUpdate = replica.NewID().Put(nil), c.forced
		got := strings.Join(renewalWarnings(&current.Spec, next, c.unnamed), "\n")
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: %q", name, got)
		}
	}
}
