// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost || fakefreebsd

package jail

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"satld/jail/internal/oci"
	"satld/jail/shim"
)

// The next daemon removes a jail whose bundle is missing.
func TestJailRecordWithoutContainer(t *testing.T) {
	n := newNode(t)
	s := n.spec("sleep 1000")
	n.start(s)
	init, _, err := n.dir.ReadInit(s.ID)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(n.dir.Container(s.ID)); err != nil {
		t.Fatal(err)
	}
	n.restart()
	n.gone(s.ID)
	if _, err := shim.StartTicks(init.Pid); err == nil {
		t.Error("the jail's process is still running")
	}
}

// A process that has the pid of a container's ended first process is not mistaken for it:
// the container does not count as running, and the process is not killed.
func TestJailRecycledPid(t *testing.T) {
	n := newNode(t)
	ctx := context.Background()
	s := n.spec("sleep 1000")
	n.start(s)
	stranger := exec.Command("sleep", "1000")
	if err := stranger.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		stranger.Process.Kill()
		stranger.Wait()
	}()
	init, _, err := n.dir.ReadInit(s.ID)
	if err != nil {
		t.Fatal(err)
	}
	init.Pid = stranger.Process.Pid
	b, err := json.Marshal(init)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(n.dir.File(s.ID, "init.json"), b, 0o600); err != nil {
		t.Fatal(err)
	}
	// With the same pid in its state, ocijail's delete would kill the process.
	path := filepath.Join(n.dir.Runtime(), s.ID, "state.json")
	var state map[string]any
	if b, err = os.ReadFile(path); err == nil {
		err = json.Unmarshal(b, &state)
	}
	if err != nil {
		t.Fatal(err)
	}
	state["pid"] = init.Pid
	if b, err = json.Marshal(state); err == nil {
		err = os.WriteFile(path, b, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	if pid, running, err := n.Running(ctx, s.ID); running || err != nil {
		t.Errorf("Running = %d, %v, %v; want the container ended", pid, running, err)
	}
	if err := n.Kill(ctx, s.ID, 9); err != nil {
		t.Error(err)
	}
	n.remove(s.ID)
	n.gone(s.ID)
	if left := n.mounted(s); len(left) > 0 {
		t.Errorf("still mounted: %v", left)
	}
	if _, err := shim.StartTicks(stranger.Process.Pid); err != nil {
		t.Errorf("the unrelated process was killed: %v", err)
	}
}

// A killed create leaves a process outside of the jail that waits for it. Delete finds it
// by its pid file, its name and its age, and kills no other process.
func TestJailUnheldProcess(t *testing.T) {
	n := newNode(t)
	sleep, err := exec.LookPath("sleep")
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.ReadFile(sleep)
	if err != nil {
		t.Fatal(err)
	}
	for name, killed := range map[string]bool{filepath.Base(n.cfg.RuntimePath): true, "ocijailer": false} {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, program, 0o755); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command(path, "1000")
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		ended := make(chan error, 1)
		go func() { ended <- cmd.Wait() }()
		eventually(t, "its name", func() bool { return shim.Comm(cmd.Process.Pid) == name })
		id := newID()
		if err := os.Mkdir(n.dir.Container(id), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(n.dir.File(id, oci.PidFile), []byte(strconv.Itoa(cmd.Process.Pid)), 0o600); err != nil {
			t.Fatal(err)
		}
		n.ids = append(n.ids, id)
		n.remove(id)
		if killed {
			<-ended
			continue
		}
		if _, err := shim.StartTicks(cmd.Process.Pid); err != nil {
			t.Errorf("%s was killed: %v", name, err)
		}
		cmd.Process.Kill()
		<-ended
	}
}

// After a power cut damaged the record of a jail, all jails keep running and can be
// removed.
func TestDamagedJailRecord(t *testing.T) {
	n := newNode(t)
	damaged, whole := n.spec("exec sleep 1000"), n.spec("exec sleep 1000")
	lost := n.spec("exec sleep 1000")
	n.start(damaged)
	n.start(whole)
	n.start(lost)
	if err := os.WriteFile(n.recordFile(damaged.ID), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(n.recordFile(lost.ID)); err != nil {
		t.Fatal(err)
	}
	// The record of a jail that was never created.
	if err := os.WriteFile(n.recordFile("lost"), []byte(`{"Root`), 0o600); err != nil {
		t.Fatal(err)
	}
	n.restart()
	for _, s := range []Spec{damaged, whole, lost} {
		if _, running, err := n.Running(context.Background(), s.ID); !running || err != nil {
			t.Errorf("Running = %t, %v", running, err)
		}
	}
	if rec, err := n.record(damaged.ID); err != nil || rec.Rootfs == "" || !rec.Deleted.IsZero() {
		t.Errorf("restored record: %+v, %v", rec, err)
	}
	for _, s := range []Spec{whole, damaged, lost} {
		n.remove(s.ID)
		n.gone(s.ID)
	}
	if left, err := n.records(); err != nil || len(left) > 0 {
		t.Errorf("records left: %v, %v", left, err)
	}
}
