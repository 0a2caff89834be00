// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// TestPhases covers every pair of phases.
func TestPhases(t *testing.T) {
	all := []Phase{PhaseStarting, PhaseServing, PhaseUnhealthy, PhaseReplaceable, PhaseStopping, PhaseAborting}
	if len(all) != len(phaseNames) {
		t.Fatalf("%d phases, %d names", len(all), len(phaseNames))
	}
	for from, may := range map[Phase]string{ // one column per phase, in order
		PhaseStarting:    ".y...y",
		PhaseServing:     "..yyy.",
		PhaseUnhealthy:   ".y.yy.",
		PhaseReplaceable: ".yy.y.",
		PhaseStopping:    "......",
		PhaseAborting:    "......",
	} {
		for i, to := range all {
			r := Record{Phase: from, Reason: "before"}
			ok, want := r.Enter(to, "after"), may[i] == 'y'
			if ok != want || ok && (r.Phase != to || r.Reason != "after") || !ok && (r.Phase != from || r.Reason != "before") {
				t.Errorf("%s to %s: %t, want %t; now %s, %s", from, to, ok, want, r.Phase, r.Reason)
			}
		}
		var read Phase
		if text, err := from.MarshalText(); err != nil || read.UnmarshalText(text) != nil || read != from || string(text) != from.String() {
			t.Errorf("%s is recorded as %s and read as %s, %v", from, text, read, err)
		}
	}
	if err := new(Phase).UnmarshalText([]byte("x")); err == nil {
		t.Error("an unknown phase was accepted")
	}
}

// The diagram of a task's life has exactly the changes of phase that the code allows.
func TestDiagramMatchesPhases(t *testing.T) {
	page, err := os.ReadFile("../../../docs/internals/tasks.md")
	if err != nil {
		t.Fatal(err)
	}
	for from, fromName := range phaseNames {
		for to, toName := range phaseNames {
			if drawn := strings.Contains(string(page), " "+fromName+" --> "+toName+":"); drawn != slices.Contains(nextPhases[from], Phase(to)) {
				t.Errorf("from %s to %s: drawn: %t", fromName, toName, drawn)
			}
		}
	}
}
