// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"satld/executor/internal/record"
)

// testdata/records holds records of a running task from a daemon that used
// flags instead of the phase. The task continues as before.
func TestRecordsOfAnOlderDaemon(t *testing.T) {
	const failed = "unhealthy: 3/3 probes failed, last exit code 7: gone"
	for name, want := range map[string]struct {
		phase   record.Phase
		reason  string
		serving bool
		ends    bool
	}{
		"starting":                {record.PhaseStarting, "", false, false},
		"serving":                 {record.PhaseServing, "", true, false},
		"being-killed":            {record.PhaseServing, "", true, false}, // the kill had failed, as the task is still running
		"unhealthy":               {record.PhaseUnhealthy, strings.ReplaceAll(failed, "3/3", "2/2"), false, false},
		"replaceable":             {record.PhaseReplaceable, failed, false, true}, // no leader to ask
		"stopping":                {record.PhaseStopping, "", false, true},
		"stopping-for-its-health": {record.PhaseStopping, failed, false, true},
		"aborting":                {record.PhaseAborting, "", false, true},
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
				if err := os.WriteFile(record.File(dir, id), data, record.FileMode); err != nil {
					t.Fatal(err)
				}
				r, damage, err := record.Load(dir, id)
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
