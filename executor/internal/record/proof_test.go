// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"testing"

	"satld/internal/condition"
)

func TestUnconfirmed(t *testing.T) {
	awaitsProof := Record{State: Running, Phase: PhaseServing, Preset: true, InRollout: true, Unconfirmed: 1}
	if c := awaitsProof.Condition(false); !c.Unconfirmed || c.Traffic() != condition.Serves || awaitsProof.StatusErr(c) != "" {
		t.Errorf("condition %+v, want one that serves without an error, and is unconfirmed", c)
	}
	for name, change := range map[string]func(*Record){
		"without the preset": func(r *Record) { r.Preset = false },
		"proven":             func(r *Record) { r.InRollout = false },
		"passes late":        func(r *Record) { r.Load = condition.Busy },
	} {
		r := awaitsProof
		change(&r)
		if r.Condition(false).Unconfirmed {
			t.Errorf("%s: it is unconfirmed", name)
		}
	}
}
