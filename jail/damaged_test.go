// SPDX-License-Identifier: BSD-2-Clause

//go:build linux || freebsdhost

package jail

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"satld/jail/shim"
)

// The shim restores lost records of a running container, which keeps running.
func TestLostRecordOfFirstProcess(t *testing.T) {
	n := newNode(t)
	ctx := context.Background()
	for _, text := range []string{"missing", "", "\x00\x00\x00\x00", "{}"} {
		s := n.spec("sleep 1000")
		n.start(s)
		init, _, err := n.dir.ReadInit(s.ID)
		if err != nil {
			t.Fatal(err)
		}
		file := n.dir.File(s.ID, "init.json")
		if text == "missing" {
			err = errors.Join(os.Remove(file), os.Remove(n.dir.File(s.ID, "started.json")))
		} else {
			err = os.WriteFile(file, []byte(text), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		n.restart()
		if pid, running, err := n.Running(ctx, s.ID); !running || pid != init.Pid {
			t.Errorf("%q: process %d, running %t, %v; want %d", text, pid, running, err, init.Pid)
		}
		if err := n.Delete(ctx, s.ID); err != nil {
			t.Errorf("%q: delete: %v", text, err)
		}
	}
}

// If the shim that held a container has died too, a damaged record affects only that
// container: the daemon starts, Wait returns an error, and Delete leaves nothing.
func TestDamagedRecordOfFirstProcess(t *testing.T) {
	n := newNode(t)
	ctx, cancel := context.WithTimeout(context.Background(), 3*patience)
	defer cancel()
	for name, text := range map[string]string{"empty": "", "half": `{"Pid":1`} {
		s := n.spec("sleep 1000")
		n.start(s)
		init, _, err := n.dir.ReadInit(s.ID)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(n.dir.File(s.ID, "init.json"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		n.killShim()
		n.restart()
		if _, _, err := n.Running(ctx, s.ID); !errors.Is(err, shim.ErrDamaged) {
			t.Errorf("%s: running: %v", name, err)
		}
		if _, err := n.Wait(ctx, s.ID); !errors.Is(err, shim.ErrDamaged) {
			t.Errorf("%s: wait: %v", name, err)
		}
		if err := n.Delete(ctx, s.ID); err != nil {
			t.Errorf("%s: delete: %v", name, err)
		}
		if ticks, err := shim.StartTicks(init.Pid); err == nil && ticks == init.Ticks {
			t.Errorf("%s: the first process %d is still running", name, init.Pid)
		}
		if e := n.wait(s.ID); e.Code == 0 {
			t.Errorf("%s: exit after delete %+v", name, e)
		}
	}
}

// A running container with a damaged record can be stopped.
func TestDamagedRecordKill(t *testing.T) {
	n := newNode(t)
	s := n.spec(`trap 'exit 3' TERM; echo on; while :; do sleep 0.05; done`)
	n.start(s)
	n.says(s.ID, "on")
	if err := os.WriteFile(n.dir.File(s.ID, "init.json"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := n.Kill(context.Background(), s.ID, int(syscall.SIGTERM)); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the exit", func() bool {
		e, ok, _ := n.dir.ReadExit(s.ID)
		return ok && e.Code == 3
	})
}

// If the record of the start is damaged, the file's modification time replaces it.
func TestDamagedTimeOfStart(t *testing.T) {
	n := newNode(t)
	ctx := context.Background()
	s := n.spec("exec sleep 1000")
	at := n.start(s)
	path := n.dir.File(s.ID, "started.json")
	if err := os.WriteFile(path, []byte("\x00\x00"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chtimes(path, at, at); err != nil {
		t.Fatal(err)
	}
	n.killShim()
	n.restart()
	if _, running, err := n.Running(ctx, s.ID); !running || err != nil {
		t.Errorf("Running = %t, %v", running, err)
	}
	if again, err := n.Start(ctx, s.ID); err != nil || again.Sub(at).Abs() > time.Second {
		t.Errorf("started at %v, want %v; %v", again, at, err)
	}
}

// A container with a damaged exit record has ended and can be deleted.
func TestDamagedExit(t *testing.T) {
	n := newNode(t)
	ctx := context.Background()
	s := n.spec("exit 3")
	n.start(s)
	n.wait(s.ID)
	if err := os.WriteFile(n.dir.File(s.ID, "exit.json"), []byte("\x00\x00"), 0o600); err != nil {
		t.Fatal(err)
	}
	n.restart()
	if _, running, err := n.Running(ctx, s.ID); running || err != nil {
		t.Errorf("Running = %t, %v", running, err)
	}
	if _, err := n.Wait(ctx, s.ID); !errors.Is(err, shim.ErrDamaged) {
		t.Errorf("wait: unexpected error %v", err)
	}
	if err := n.Delete(ctx, s.ID); err != nil {
		t.Fatal(err)
	}
	if e := n.wait(s.ID); e.Code != -1 {
		t.Errorf("exit after delete %+v", e)
	}
}

// A container can be deleted if the runtime's own state is damaged too.
func TestDamagedRuntimeState(t *testing.T) {
	n := newNode(t)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	s := n.spec("sleep 1000")
	n.start(s)
	for _, name := range []string{filepath.Join(n.dir.Runtime(), s.ID, "state.json"), n.dir.File(s.ID, "init.json")} {
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	n.restart()
	if err := n.Delete(ctx, s.ID); err != nil {
		t.Error(err)
	}
}
