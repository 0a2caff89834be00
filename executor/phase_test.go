// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestPhases covers every pair of phases.
func TestPhases(t *testing.T) {
	all := []phase{phaseStarting, phaseServing, phaseUnhealthy, phaseReplaceable, phaseStopping, phaseAborting}
	if len(all) != len(phaseNames) {
		t.Fatalf("%d phases, %d names", len(all), len(phaseNames))
	}
	for from, may := range map[phase]string{ // one column per phase, in order
		phaseStarting:    ".y...y",
		phaseServing:     "..yyy.",
		phaseUnhealthy:   ".y.yy.",
		phaseReplaceable: ".yy.y.",
		phaseStopping:    "......",
		phaseAborting:    "......",
	} {
		for i, to := range all {
			r := Record{Phase: from, Reason: "before"}
			ok, want := r.enter(to, "after"), may[i] == 'y'
			if ok != want || ok && (r.Phase != to || r.Reason != "after") || !ok && (r.Phase != from || r.Reason != "before") {
				t.Errorf("%s to %s: %t, want %t; now %s, %s", from, to, ok, want, r.Phase, r.Reason)
			}
		}
		var read phase
		if text, err := from.MarshalText(); err != nil || read.UnmarshalText(text) != nil || read != from || string(text) != from.String() {
			t.Errorf("%s is recorded as %s and read as %s, %v", from, text, read, err)
		}
	}
	if err := new(phase).UnmarshalText([]byte("x")); err == nil {
		t.Error("an unknown phase was accepted")
	}
}

// testdata/records holds records of a running task from a daemon that used
// flags instead of the phase. The task continues as before.
func TestRecordsOfAnOlderDaemon(t *testing.T) {
	const failed = "unhealthy: 3/3 probes failed, last exit code 7: gone"
	for name, want := range map[string]struct {
		phase   phase
		reason  string
		serving bool
		ends    bool
	}{
		"starting":                {phaseStarting, "", false, false},
		"serving":                 {phaseServing, "", true, false},
		"being-killed":            {phaseServing, "", true, false}, // the kill had failed, as the task is still running
		"unhealthy":               {phaseUnhealthy, strings.ReplaceAll(failed, "3/3", "2/2"), false, false},
		"replaceable":             {phaseReplaceable, failed, false, true}, // no leader to ask
		"stopping":                {phaseStopping, "", false, true},
		"stopping-for-its-health": {phaseStopping, failed, false, true},
		"aborting":                {phaseAborting, "", false, true},
	} {
		t.Run(name, func(t *testing.T) {
			data, err := os.ReadFile(filepath.Join("testdata", "records", name+".json"))
			if err != nil {
				t.Fatal(err)
			}
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t)
				running(t, b, everySecond(3), nil)
				id := taskContainerID("task1")
				b.close()
				dir := filepath.Join(b.dir, "executor")
				if err := os.WriteFile(recordFile(dir, id), data, fileMode); err != nil {
					t.Fatal(err)
				}
				r, damage, err := loadRecord(dir, id)
				if err != nil || damage != nil || r.Phase != want.phase || r.Reason != want.reason || r.TaskID != "task1" || r.State != Running {
					t.Errorf("read as %s, %q, %v, %v", r.Phase, r.Reason, damage, err)
				}
				b.open()
				defer b.close()
				if s := mustGet(t, b, id); s.Serving != want.serving {
					t.Errorf("serving %t: %s", s.Serving, s.NotServing)
				}
				time.Sleep(5 * time.Second)
				if s := mustGet(t, b, id); s.State.Live() == want.ends {
					t.Errorf("the container is %v", s.State)
				}
			})
		})
	}
}

// The diagram of a task's life has exactly the changes of phase that the code allows.
func TestDiagramMatchesPhases(t *testing.T) {
	page := read(t, "../docs/architecture.md")
	for from, fromName := range phaseNames {
		for to, toName := range phaseNames {
			if drawn := strings.Contains(page, " "+fromName+" --> "+toName+":"); drawn != slices.Contains(nextPhases[from], phase(to)) {
				t.Errorf("from %s to %s: drawn: %t", fromName, toName, drawn)
			}
		}
	}
}
