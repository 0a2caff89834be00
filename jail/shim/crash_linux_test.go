// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestOutputWithoutDaemon checks that the output is complete even if no daemon
// is connected.
func TestOutputWithoutDaemon(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	const lines = 20000
	h.run("c", fmt.Sprintf("seq %d; seq %d >&2; exit 3", lines, lines))
	if e := h.waitExit("c"); e.Code != 3 {
		t.Errorf("unexpected exit %+v", e)
	}
	out, errs := h.output("c")
	for name, text := range map[string]string{"stdout": out, "stderr": errs} {
		if n := strings.Count(text, "\n"); n != lines || !strings.HasSuffix(text, fmt.Sprintf("\n%d\n", lines)) {
			t.Errorf("%s has %d lines, want %d", name, n, lines)
		}
	}
}

// count prints numbers, alternating between both streams, until the file stop
// exists.
const count = `i=0; until [ -e stop ]; do i=$((i+1)); echo $i; i=$((i+1)); echo $i >&2; done; exit 42`

// TestShimKilled kills and replaces shims while a container prints. Nothing may
// be lost.
func TestShimKilled(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	stop := filepath.Join(h.dir.Container("c"), "stop")
	pid := h.run("c", "cd "+filepath.Dir(stop)+"; "+count)
	for range 5 {
		h.killShim()
		printed, _ := h.output("c")
		h.startShim()
		eventually(t, "more output", func() bool { now, _ := h.output("c"); return len(now) > len(printed) })
	}
	if init, _, err := h.dir.ReadInit("c"); err != nil || init.Pid != pid {
		t.Errorf("the container has pid %d, had %d; %v", init.Pid, pid, err)
	}
	if err := os.WriteFile(stop, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if e := h.waitExit("c"); e.Code != 42 && (e.Code != -1 || keepsReapedStatus(t)) {
		t.Errorf("unexpected exit %+v", e)
	}
	out, errs := h.output("c")
	for first, text := range []string{out, errs} {
		want := first + 1
		for line := range strings.Lines(text) {
			if line != fmt.Sprintf("%d\n", want) {
				t.Fatalf("stream %d: %q, want %d", first+1, line, want)
			}
			want += 2
		}
	}
}

// keepsReapedStatus reports whether the kernel still tells the exit status of a
// process after its parent has reaped it (since Linux 6.15).
func keepsReapedStatus(t *testing.T) bool {
	t.Helper()
	pid, err := syscall.ForkExec("/bin/true", []string{"true"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	if _, err := syscall.Wait4(pid, nil, 0, nil); err != nil {
		t.Fatal(err)
	}
	code, ok := reapedCode(fd)
	return ok && code == 0
}

// TestEndWithoutShim checks that the end of a process is noticed even if no
// shim was running, although its exit status is lost.
func TestEndWithoutShim(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	pid := h.run("c", "exec sleep 1000")
	h.killShim()
	syscall.Kill(pid, syscall.SIGKILL)
	eventually(t, "the end of the process", func() bool { _, err := StartTicks(pid); return err != nil })
	h.startShim()
	if e := h.waitExit("c"); e.Code != -1 {
		t.Errorf("unexpected exit %+v", e)
	}
}

// TestProcessWithoutFirstThread checks that a process counts as running as long
// as any of its threads is, although /proc shows a zombie once the first one
// has ended.
func TestProcessWithoutFirstThread(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	pid := h.run("c", "exec "+self+" headless")
	eventually(t, "the end of the first thread", func() bool {
		b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			t.Fatal(err)
		}
		return strings.Contains(string(b), ") Z ")
	})
	if _, err := StartTicks(pid); err != nil {
		t.Errorf("the process counts as ended: %v", err)
	}
	h.killShim()
	h.startShim()
	h.heldContainers()
	syscall.Kill(pid, syscall.SIGKILL)
	if e := h.waitExit("c"); e.Code != 137 && (e.Code != -1 || keepsReapedStatus(t)) {
		t.Errorf("unexpected exit %+v", e)
	}
}

// TestUnpublishedExit covers a shim that was killed after it recorded an exit
// status and before it published it.
func TestUnpublishedExit(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.killShim()
	const id = "c"
	if err := os.MkdirAll(h.dir.Container(id), 0o700); err != nil {
		t.Fatal(err)
	}
	want := Exit{Code: 42, At: time.Now().UTC().Truncate(time.Second), OOMKilled: true}
	if err := h.dir.writeInit(id, Init{Pid: 1 << 30, Ticks: 1}); err != nil {
		t.Fatal(err)
	}
	if err := h.dir.writeEnded(id, Init{}, want); err != nil {
		t.Fatal(err)
	}
	h.startShim()
	if e := h.waitExit(id); e != want {
		t.Errorf("exit %+v, want %+v", e, want)
	}
	h.killShim()
	h.startShim()
	if n := h.heldContainers(); n != 0 {
		t.Errorf("the shim holds %d ended containers", n)
	}
}

// TestExitOnFullDisk checks that an exit that cannot be recorded at once is not
// lost.
func TestExitOnFullDisk(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.create("c", "exit 5")
	full := filepath.Join(h.dir.Container("c"), endedName)
	if err := os.MkdirAll(filepath.Join(full, "full"), 0o700); err != nil {
		t.Fatal(err)
	}
	h.start("c")
	eventually(t, "a log message", func() bool { return h.logs(endedName) })
	if err := os.RemoveAll(full); err != nil {
		t.Fatal(err)
	}
	if e := h.waitExit("c"); e.Code != 5 {
		t.Errorf("unexpected exit %+v", e)
	}
}

func TestRecordsAreRestored(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	pid := h.run("c", "exec sleep 1000")
	h.create("waits", "exec sleep 1000")
	for name, lose := range map[string]func(path string) error{
		"removed": os.Remove,
		"damaged": func(path string) error { return os.WriteFile(path, make([]byte, 100), 0o600) },
	} {
		for _, file := range []string{initName, startedName} {
			if err := lose(filepath.Join(h.dir.Container("c"), file)); err != nil {
				t.Fatal(err)
			}
		}
		if err := h.RestoreRecords(h.ctx); err != nil {
			t.Errorf("%s: RestoreRecords: %v", name, err)
		}
		if init, ok, err := h.dir.ReadInit("c"); !ok || err != nil || init.Pid != pid {
			t.Errorf("%s: record of the first process %+v, %v", name, init, err)
		}
		if st, ok, err := h.dir.ReadStarted("c"); !ok || err != nil || time.Since(st.At) > patience {
			t.Errorf("%s: record of the start %+v, %v", name, st, err)
		}
	}
	if _, ok, _ := h.dir.ReadStarted("waits"); ok {
		t.Error("a container that was not started is recorded as started")
	}
}

func TestOneShimOnly(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	cmd, said := h.launch()
	if said == "ok" || !strings.Contains(said, string(h.dir)) {
		t.Errorf("a second shim reports %q", said)
	}
	if err := cmd.Wait(); err == nil {
		t.Error("a second shim succeeds")
	}
	h.heldContainers() // the first shim still answers
}

// TestTerminated checks that SIGTERM ends a shim only when its containers have ended.
func TestTerminated(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.shim.Process.Signal(syscall.SIGTERM)
	if err := h.shim.Wait(); err != nil {
		t.Errorf("a shim without containers: %v", err)
	}
	h.startShim()
	h.run("c", "read x; exit 4", func(r *CreateRequest) { r.Init.Stdin, r.Init.StdinOnce = true, true })
	h.shim.Process.Signal(syscall.SIGTERM)
	eventually(t, "a log message", func() bool { return h.logs("cannot end") })
	in, err := h.Stdin(h.ctx, "c")
	if err != nil {
		t.Fatal(err)
	}
	in.Close()
	if e := h.waitExit("c"); e.Code != 4 {
		t.Errorf("unexpected exit %+v", e)
	}
	eventually(t, "the end of the shim", func() bool { return !h.dir.Runs("") })
}

// TestAwaitCreate covers a create that was requested by an earlier daemon and is
// still in progress.
func TestAwaitCreate(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	req := h.request("c", `touch "$1/begun"; until [ -e "$1/go" ]; do sleep 0.01; done; exit 1`, "")
	gone, leave := context.WithCancel(h.ctx)
	given := make(chan error, 1)
	go func() { _, err := h.Create(gone, "c", req); given <- err }()
	eventually(t, "the create", func() bool { return fileExists(filepath.Join(h.dir.Container("c"), "begun")) })
	leave()
	if err := <-given; err == nil {
		t.Error("an abandoned create succeeded")
	}
	if _, err := h.Create(h.ctx, "c", req); !IsKind(err, KindFailed) {
		t.Errorf("a second create of the same container: %v", err)
	}
	if busy, err := h.Quit(h.ctx); !busy || err != nil {
		t.Errorf("quit during a create: busy %t, %v", busy, err)
	}
	settled := make(chan error, 1)
	go func() { settled <- h.AwaitCreate(h.ctx, "c") }()
	h.heldContainers() // a round trip
	select {
	case err := <-settled:
		t.Errorf("AwaitCreate returned during the create: %v", err)
	default:
	}
	if err := os.WriteFile(filepath.Join(h.dir.Container("c"), "go"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := <-settled; err != nil {
		t.Error(err)
	}
	if n := h.heldContainers(); n != 0 {
		t.Errorf("the shim holds %d containers, want 0", n)
	}
}
