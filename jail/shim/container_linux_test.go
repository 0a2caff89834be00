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

	"satld/test/testutil"
)

func TestLifecycle(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	events := make(chan string, 10)
	ready := make(chan struct{})
	go h.Events(h.ctx, func() { close(ready) }, func(id string) { events <- id })
	<-ready

	pid := h.create("c", "echo out; echo err >&2; exit 42")
	if ticks, err := StartTicks(pid); err != nil {
		t.Errorf("the first process is not running: %v", err)
	} else if init, ok, err := h.dir.ReadInit("c"); !ok || err != nil || init.Pid != pid || init.Ticks != ticks {
		t.Errorf("recorded %+v, %v; want process %d with start time %d", init, err, pid, ticks)
	}
	if out, _ := h.output("c"); out != "" {
		t.Errorf("the command ran before the start: %q", out)
	}
	if _, ok, _ := h.dir.ReadStarted("c"); ok {
		t.Error("the container is recorded as started")
	}
	before := time.Now()
	at := h.start("c")
	if at.Before(before) || at.After(time.Now()) {
		t.Errorf("started at %v", at)
	}
	if e := h.waitExit("c"); e.Code != 42 || e.At.Before(at) || e.OOMKilled {
		t.Errorf("unexpected exit %+v", e)
	}
	if out, errs := h.output("c"); out != "out\n" || errs != "err\n" {
		t.Errorf("output %q, %q", out, errs)
	}
	for range 2 { // its process has ended, and its exit is recorded
		if id := <-events; id != "c" {
			t.Errorf("event for %q, want c", id)
		}
	}
	if n := h.heldContainers(); n != 1 {
		t.Errorf("the shim holds %d containers before Forget, want 1", n)
	}
	if busy, err := h.Quit(h.ctx); !busy || err != nil {
		t.Errorf("quit: busy %t, %v", busy, err)
	}
	if err := h.Forget(h.ctx, "c"); err != nil {
		t.Error(err)
	}
	if busy, err := h.Quit(h.ctx); busy || err != nil {
		t.Errorf("quit: busy %t, %v", busy, err)
	}
	if err := h.shim.Wait(); err != nil {
		t.Errorf("the shim: %v", err)
	}
	if _, err := os.Lstat(filepath.Join(string(h.dir), h.generation.socketName())); err == nil {
		t.Error("the socket was not removed")
	}
}

func TestExitCodes(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	for command, want := range map[string]int{
		"exit 0": 0, "exit 7": 7, "exit 255": 255, "kill -9 $$": 137, "kill -15 $$": 143, "exec /no/such/program": 127,
	} {
		id := fmt.Sprint("c", want)
		h.run(id, command)
		if e := h.waitExit(id); e.Code != want {
			t.Errorf("%s: exit code %d, want %d", command, e.Code, want)
		}
	}
}

// TestEndBeforeCreateReturns covers a first process that ends, and may be
// reaped, before the shim knows its pid.
func TestEndBeforeCreateReturns(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	for id, c := range map[string]struct {
		script string
		want   int
	}{
		"by-the-shim":    {`(while kill -0 $$; do sleep 0.01; done 2>&-; exit 6) & pid=$!; (while kill -0 $pid; do sleep 0.01; done 2>&-; echo $pid >"$1/pid") &`, 6},
		"by-the-runtime": {`(exit 6) & wait; echo $! >"$1/pid"`, -1},
	} {
		if _, err := h.Create(h.ctx, id, h.request(id, c.script, "")); err != nil {
			t.Fatal(err)
		}
		if e := h.waitExit(id); e.Code != c.want {
			t.Errorf("reaped %s: exit %+v, want %d", id, e, c.want)
		}
		if _, err := h.Start(h.ctx, id, h.startRequest(id)); !IsKind(err, KindEnded) {
			t.Errorf("start: unexpected error %v", err)
		}
	}
}

// TestCreateFails checks that a failed create leaves nothing held or running,
// and that the next one succeeds.
func TestCreateFails(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	leaves := `(exec sleep 1000) & echo $! >"$1/left"; `
	for name, c := range map[string]struct {
		script string
		change func(*CreateRequest)
		kind   Kind
		text   string
		stderr string // what the daemon finds in the log
	}{
		"no program":        {"", func(r *CreateRequest) { r.Argv = []string{"/no/such/runtime"} }, KindFailed, "no such file", ""},
		"no command":        {"", func(r *CreateRequest) { r.Argv = nil }, KindFailed, "without a command", ""},
		"runtime fails":     {`echo bad config >&2; exit 3`, nil, KindRuntime, "exit status 3", "bad config\n"},
		"runtime is killed": {`kill -9 $$`, nil, KindRuntime, "exit status 137", ""},
		"runtime hangs":     {leaves + `wait`, func(r *CreateRequest) { r.Timeout = 100 * time.Millisecond }, KindRuntime, "killed after 100ms", ""},
		"no pid":            {`echo none >"$1/pid"`, nil, KindFailed, `"none\n"`, ""},
		"no record":         {`mkdir "$1/init.json"; ` + leaves + `cp "$1/left" "$1/pid"`, nil, KindFailed, "init.json", ""},
		"no log":            {``, func(r *CreateRequest) { os.WriteFile(filepath.Join(filepath.Dir(r.PidFile), "log"), nil, 0o600) }, KindFailed, "log", ""},
	} {
		id := strings.ReplaceAll(name, " ", "-")
		req := h.request(id, c.script, "")
		if c.change != nil {
			c.change(&req)
		}
		_, err := h.Create(h.ctx, id, req)
		if !IsKind(err, c.kind) || !strings.Contains(err.Error(), c.text) {
			t.Errorf("%s: %v", name, err)
		}
		if c.stderr != "" {
			if _, errs := h.output(id); errs != c.stderr {
				t.Errorf("%s: stderr %q", name, errs)
			}
		}
		if left, err := ReadPid(filepath.Join(h.dir.Container(id), "left")); err == nil {
			eventually(t, name+": the end of what the runtime left", func() bool { _, err := StartTicks(left); return err != nil })
		}
		if n := h.heldContainers(); n != 0 {
			t.Errorf("%s: the shim holds %d containers", name, n)
		}
		if err := os.RemoveAll(h.dir.Container(id)); err != nil {
			t.Fatal(err)
		}
		h.run(id, "exit 9")
		if e := h.waitExit(id); e.Code != 9 {
			t.Errorf("%s: the next container: exit %+v", name, e)
		}
		h.Forget(h.ctx, id)
	}
}

func TestStartFails(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	if _, err := h.Start(h.ctx, "none", h.startRequest("none")); !IsKind(err, KindNotFound) {
		t.Errorf("start of an unknown container: unexpected error %v", err)
	}

	// The process dies between create and start.
	pid := h.create("dead", "echo ran")
	syscall.Kill(pid, syscall.SIGKILL)
	if e := h.waitExit("dead"); e.Code != 137 {
		t.Errorf("unexpected exit %+v", e)
	}
	if _, err := h.Start(h.ctx, "dead", h.startRequest("dead")); !IsKind(err, KindEnded) {
		t.Errorf("start of an ended container: unexpected error %v", err)
	}

	// The process dies during the start.
	pid = h.create("dying", "echo ran")
	freeze(t, pid)
	done := make(chan error, 1)
	go func() {
		_, err := h.Start(h.ctx, "dying", h.startRequest("dying"))
		done <- err
	}()
	eventually(t, "the start", func() bool { _, ok, _ := h.dir.ReadStarted("dying"); return ok })
	syscall.Kill(pid, syscall.SIGKILL)
	if err := <-done; !IsKind(err, KindEnded) {
		t.Errorf("start of a container that dies: unexpected error %v", err)
	}

	// The process does not respond in time, but does later.
	pid = h.create("slow", "echo ran")
	freeze(t, pid)
	req := h.startRequest("slow")
	req.Timeout = 100 * time.Millisecond
	if _, err := h.Start(h.ctx, "slow", req); !IsKind(err, KindFailed) {
		t.Errorf("start of a stopped process: unexpected error %v", err)
	}
	if _, ok, _ := h.dir.ReadStarted("slow"); ok {
		t.Error("recorded as started after a failed start")
	}
	syscall.Kill(pid, syscall.SIGCONT)
	h.start("slow")
	h.waitExit("slow")
	if out, _ := h.output("slow"); out != "ran\n" {
		t.Errorf("unexpected output %q", out)
	}

	// A start that cannot be recorded does not take place.
	h.create("unrecorded", "echo ran")
	started := filepath.Join(h.dir.Container("unrecorded"), startedName)
	if err := os.MkdirAll(filepath.Join(started, "full"), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := h.Start(h.ctx, "unrecorded", h.startRequest("unrecorded")); err == nil {
		t.Error("started without a record")
	}
	if out, _ := h.output("unrecorded"); out != "" {
		t.Errorf("unexpected output %q", out)
	}
	os.RemoveAll(started)
	at := h.start("unrecorded")
	h.waitExit("unrecorded")
	if again := h.start("unrecorded"); !again.Equal(at) {
		t.Errorf("started a second time: at %v, was %v", again, at)
	}
	if out, _ := h.output("unrecorded"); out != "ran\n" {
		t.Errorf("unexpected output %q", out)
	}
}

// TestStartByCommand covers the FreeBSD runtime. It has no exec.fifo, and
// starts a container with a command.
func TestStartByCommand(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.create("c", "echo ran; exec sleep 1000")
	fifo := h.startRequest("c").Fifo
	start := func(script string) (time.Time, error) {
		return h.Start(h.ctx, "c", StartRequest{Argv: []string{"/bin/sh", "-c", script, "runtime", fifo}, Timeout: testutil.Scaled(patience)})
	}
	if _, err := start("exit 4"); !IsKind(err, KindRuntime) || !strings.Contains(err.Error(), "exit status 4") {
		t.Errorf("a start that fails: %v", err)
	}
	if _, ok, _ := h.dir.ReadStarted("c"); ok {
		t.Error("recorded as started after a failed start")
	}
	at, err := start(`cat "$1"`)
	if err != nil {
		t.Fatal(err)
	}
	h.prints("c", "ran\n")
	if again, err := start("exit 4"); err != nil || !again.Equal(at) {
		t.Errorf("started a second time: at %v, was %v; %v", again, at, err)
	}
}

func TestStdin(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	send := func(id, text string) {
		t.Helper()
		w, err := h.Stdin(h.ctx, id)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write([]byte(text)); err != nil {
			t.Error(err)
		}
		w.Close()
	}
	h.run("once", "cat", func(r *CreateRequest) { r.Init.Stdin, r.Init.StdinOnce = true, true })
	send("once", "all of it\n")
	if e := h.waitExit("once"); e.Code != 0 {
		t.Errorf("unexpected exit %+v", e)
	}
	if out, _ := h.output("once"); out != "all of it\n" {
		t.Errorf("unexpected output %q", out)
	}
	h.run("stays", "read a; echo $a; read b; echo $b", func(r *CreateRequest) { r.Init.Stdin = true })
	send("stays", "one\n")
	h.prints("stays", "one\n")
	send("stays", "two\n")
	h.waitExit("stays")
	if out, _ := h.output("stays"); out != "one\ntwo\n" {
		t.Errorf("unexpected output %q", out)
	}
	h.run("none", "cat; exec sleep 1000")
	for _, id := range []string{"none", "unknown"} {
		if _, err := h.Stdin(h.ctx, id); !IsKind(err, KindNotFound) {
			t.Errorf("Stdin of container %s: unexpected error %v", id, err)
		}
	}
}

// TestEndOfOthers checks that processes left by the first one are ended by
// Init.End, and do not delay the exit.
func TestEndOfOthers(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	left := filepath.Join(h.dir.Container("c"), "left")
	h.run("c", "sleep 1000 & echo $! >"+left, func(r *CreateRequest) {
		r.Init.End = []string{"/bin/sh", "-c", "kill -9 $(cat " + left + ")"}
	})
	h.waitExit("c")
	if pid, err := ReadPid(left); err != nil {
		t.Error(err)
	} else if _, err := StartTicks(pid); err == nil {
		t.Errorf("process %d is still running", pid)
	}
}

// Forget waits while Init.End runs. Otherwise the daemon would record the exit status as lost.
func TestForgetAwaitsEndOfOthers(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	ending := filepath.Join(h.dir.Container("c"), "ending")
	h.run("c", "exit 7", func(r *CreateRequest) {
		r.Init.End = []string{"/bin/sh", "-c", `touch "$0"; while [ -e "$0" ]; do sleep 0.01; done`, ending}
	})
	eventually(t, "the start of Init.End", func() bool { return fileExists(ending) })
	ctx, cancel := context.WithTimeout(h.ctx, 200*time.Millisecond)
	defer cancel()
	if err := h.Forget(ctx, "c"); err == nil {
		t.Error("Forget returned before the exit status was published")
	}
	if err := os.Remove(ending); err != nil {
		t.Fatal(err)
	}
	if e := h.waitExit("c"); e.Code != 7 {
		t.Errorf("unexpected exit %+v", e)
	}
}

func TestFollow(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	if _, _, held, err := h.Follow(h.ctx, "none", 0); held || err != nil {
		t.Errorf("Follow of an unknown container = %t, %v", held, err)
	}
	h.run("c", "read x; echo said; read x", func(r *CreateRequest) { r.Init.Stdin = true })
	updates, _, held, err := h.Follow(h.ctx, "c", 0)
	if !held || err != nil {
		t.Fatalf("Follow = %t, %v", held, err)
	}
	in, err := h.Stdin(h.ctx, "c")
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	in.Write([]byte("\n"))
	if _, more := <-updates; !more {
		t.Fatal("Follow ended while the container runs")
	}
	if out, _ := h.output("c"); out != "said\n" {
		t.Errorf("notified of output before it was in the log: %q", out)
	}
	in.Write([]byte("\n"))
	for range updates {
	}
	if _, ok, _ := h.dir.ReadExit("c"); !ok {
		t.Error("Follow ended before the exit was recorded")
	}
	if _, _, held, err := h.Follow(h.ctx, "c", 0); held || err != nil {
		t.Errorf("Follow of an ended container = %t, %v", held, err)
	}
}
