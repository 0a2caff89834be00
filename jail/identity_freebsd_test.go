// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jail

import (
	"encoding/json"
	"os"
	"syscall"
	"testing"
	"time"
)

// Earlier releases record a process's start since the epoch. That record still leads to the
// container after a step of the clock, and never to a process outside its jail.
func TestHostRecordOfEarlierRelease(t *testing.T) {
	n := newNode(t)
	s := n.spec(noReaper)
	n.start(s)
	init, _, err := n.Manager.dir.ReadInit(s.ID)
	if err != nil {
		t.Fatal(err)
	}
	own := init.Pid
	for _, pid := range []int{os.Getpid(), own} {
		init.Pid, init.Ticks = pid, uint64(time.Now().Add(-time.Hour).UnixMicro())
		record, err := json.Marshal(init)
		if err == nil {
			err = os.WriteFile(n.Manager.dir.File(s.ID, "init.json"), record, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, running, err := n.Running(t.Context(), s.ID); err != nil || running != (pid == own) {
			t.Fatalf("pid %d in the record of process %d: running %t, %v", pid, own, running, err)
		}
	}
	if err := n.Kill(t.Context(), s.ID, int(syscall.SIGKILL)); err != nil {
		t.Fatal(err)
	}
	if e := n.wait(s.ID); e.Code != 137 {
		t.Errorf("exit %+v", e)
	}
}
