// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"testing"
	"testing/synctest"
)

func TestConsoleMarksTheEndOfStderr(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, withLeader)
		defer b.close()
		failingSwitch(b).Store(true)
		b.rt.printed = []string{"stderr: a", "b", "stderr: c", "d", "e"}
		if prepared(t, b, webTask(everySecond(1))).Start(t.Context()) == nil {
			t.Fatal("the task has started")
		}
		synctest.Wait()
		if r, ok := b.reported("task1"); !ok || r.Gate.Console.AfterStderr != 2 {
			t.Errorf("the report has %+v, want two lines after stderr", r.Gate)
		}
	})
}
