// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"testing"

	"satld/internal/model/condition"
	"satld/internal/model/guess"
	"satld/internal/model/policy"
)

func TestUnconfirmed(t *testing.T) {
	awaitsProof := Record{State: Running, Phase: PhaseServing, Level: policy.Full, InRollout: true, Unconfirmed: true}
	if c := awaitsProof.Condition(false); !c.Unconfirmed || c.Traffic() != condition.Serves || awaitsProof.StatusErr(c) != "" {
		t.Errorf("condition %+v, want one that serves without an error, and is unconfirmed", c)
	}
	for name, change := range map[string]func(*Record){
		"without the preset": func(r *Record) { r.Level = policy.Specification },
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

func TestOwesPass(t *testing.T) {
	for fit, owes := range map[policy.Fit]bool{policy.ProbeChosen: true, policy.ProbeProved: true, policy.ProbeUntried: false, policy.ProbeWaived: false} {
		r := Record{Phase: PhaseStarting, Guesses: guess.Set{Probe: fit}}
		if r.OwesPass() != owes {
			t.Errorf("fit %d: a starting run owes a pass: %t", fit, !owes)
		}
		for _, r.Phase = range []Phase{PhaseServing, PhaseUnhealthy} {
			if r.OwesPass() {
				t.Errorf("fit %d: a run owes a pass in phase %v", fit, r.Phase)
			}
		}
	}
}
