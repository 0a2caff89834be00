// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/jail/logfile"
	"satld/test/testutil"
)

func init() {
	if len(os.Args) == 2 && os.Args[1] == "headless" {
		runtime.LockOSThread() // TestMain then runs on the first thread
	}
}

// TestMain also runs the test binary as the shim. These tests need neither root
// nor runc: shell scripts simulate the runtime.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "shim" {
		go func() { // a shim does not outlive its test
			io.Copy(io.Discard, os.Stdin)
			os.Exit(1)
		}()
		ctx, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
		if err := Main(ctx, os.Args[2:], nil, nil); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	if len(os.Args) == 2 && os.Args[1] == "headless" {
		syscall.Syscall(syscall.SYS_EXIT, 0, 0, 0) // ends this thread only
	}
	if len(os.Args) == 5 && os.Args[1] == "terminal" {
		if err := terminalMain(os.Args[2], os.Args[3], os.Args[4]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// patience is how long tests wait for something that must happen. testutil
// extends it on a busy machine.
const patience = 20 * time.Second

func eventually(t testing.TB, what string, is func() bool) {
	t.Helper()
	for begun := time.Now(); ; {
		looked := time.Now()
		if is() {
			return
		}
		if testutil.Expired(begun, patience) {
			t.Fatalf("timed out waiting for %s", what)
		}
		testutil.Pause(looked)
	}
}

// host is a state directory with its shim.
type host struct {
	*Client
	t    *testing.T
	ctx  context.Context
	dir  Dir
	shim *exec.Cmd
	made []string
}

func newHost(t *testing.T) *host {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testutil.Scaled(2*patience))
	h := &host{t: t, ctx: ctx, dir: Dir(t.TempDir())}
	h.Client = NewClient(h.dir, "", patience)
	h.startShim()
	t.Cleanup(func() {
		defer cancel()
		for _, id := range h.made {
			h.kill(id)
		}
		h.killShim()
		log, _ := os.ReadFile(h.dir.ShimLog())
		if t.Failed() || bytes.Contains(log, []byte("DATA RACE")) {
			t.Errorf("shim.log:\n%s", log)
		}
	})
	return h
}

// launch starts a shim and returns what it reports: "ok", or the reason why it
// cannot run.
func (h *host) launch() (cmd *exec.Cmd, said string) {
	h.t.Helper()
	self, err := os.Executable()
	if err != nil {
		h.t.Fatal(err)
	}
	r, w, err := os.Pipe()
	if err != nil {
		h.t.Fatal(err)
	}
	defer r.Close()
	log, err := os.OpenFile(h.dir.ShimLog(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		h.t.Fatal(err)
	}
	defer log.Close()
	cmd = exec.Command(self, "shim", "--state-dir", string(h.dir))
	cmd.Env = append(os.Environ(), ReadyEnv+"=3")
	cmd.Stderr = log
	cmd.ExtraFiles = []*os.File{w}
	if _, err = cmd.StdinPipe(); err == nil {
		err = cmd.Start()
	}
	w.Close()
	if err != nil {
		h.t.Fatal(err)
	}
	b, err := io.ReadAll(r)
	if err != nil {
		h.t.Fatal(err)
	}
	return cmd, string(b)
}

func (h *host) startShim() {
	h.t.Helper()
	cmd, said := h.launch()
	h.shim = cmd
	if said != "ok" {
		h.t.Fatalf("the shim reports %q", said)
	}
}

func (h *host) killShim() {
	h.shim.Process.Kill()
	h.shim.Wait()
}

// createScript simulates `runc create DIR COMMAND`: the first process waits for
// a reader of exec.fifo, then executes the command.
const createScript = `
mkfifo "$1/exec.fifo" || exit
exec 3<&0
(exec <&3 3<&-; printf 0 >"$1/exec.fifo"; exec sh -c "$2") &
echo $! >"$1/pid"`

// request returns the request to create a container that runs command. script
// simulates the runtime, and can make the create fail.
func (h *host) request(id, script, command string) CreateRequest {
	h.t.Helper()
	if err := os.MkdirAll(h.dir.Container(id), 0o700); err != nil {
		h.t.Fatal(err)
	}
	return CreateRequest{
		Argv:    []string{"/bin/sh", "-c", script, "runtime", h.dir.Container(id), command},
		PidFile: filepath.Join(h.dir.Container(id), "pid"),
		Timeout: testutil.Scaled(patience),
	}
}

func (h *host) create(id, command string, change ...func(*CreateRequest)) (pid int) {
	h.t.Helper()
	req := h.request(id, createScript, command)
	for _, f := range change {
		f(&req)
	}
	pid, err := h.Create(h.ctx, id, req)
	if err != nil {
		h.t.Fatal(err)
	}
	if !slices.Contains(h.made, id) {
		h.made = append(h.made, id)
	}
	return pid
}

func (h *host) startRequest(id string) StartRequest {
	return StartRequest{Fifo: filepath.Join(h.dir.Container(id), "exec.fifo"), Timeout: testutil.Scaled(patience)}
}

func (h *host) start(id string) time.Time {
	h.t.Helper()
	at, err := h.Start(h.ctx, id, h.startRequest(id))
	if err != nil {
		h.t.Fatal(err)
	}
	return at
}

// run creates and starts a container.
func (h *host) run(id, command string, change ...func(*CreateRequest)) (pid int) {
	h.t.Helper()
	pid = h.create(id, command, change...)
	h.start(id)
	return pid
}

// kill ends all processes of a container: they are in the session of its
// create.
func (h *host) kill(id string) {
	init, ok, err := h.dir.ReadInit(id)
	if !ok || err != nil {
		return
	}
	if ticks, err := StartTicks(init.Pid); err != nil || ticks != init.Ticks {
		return
	}
	if group, err := syscall.Getpgid(init.Pid); err == nil && group > 1 && group != syscall.Getpgrp() {
		syscall.Kill(-group, syscall.SIGKILL)
	}
}

func (h *host) waitExit(id string) (e Exit) {
	h.t.Helper()
	eventually(h.t, "the exit of "+id, func() (ok bool) {
		var err error
		if e, ok, err = h.dir.ReadExit(id); err != nil {
			h.t.Fatal(err)
		}
		return ok
	})
	return e
}

func (h *host) output(id string) (stdout, stderr string) {
	h.t.Helper()
	r := logfile.NewReader(h.dir.Logs(id))
	defer r.Close()
	var out, errs strings.Builder
	for {
		p, err := r.Next()
		if errors.Is(err, io.EOF) {
			return out.String(), errs.String()
		}
		if err != nil {
			h.t.Fatal(err)
		}
		if p.Stream == logfile.Stderr {
			errs.Write(p.Data)
		} else {
			out.Write(p.Data)
		}
	}
}

// prints waits until a container has printed text on stdout.
func (h *host) prints(id, text string) {
	h.t.Helper()
	eventually(h.t, fmt.Sprintf("%q of %s", text, id), func() bool {
		out, _ := h.output(id)
		return strings.Contains(out, text)
	})
}

// freeze stops a process and waits until none of its threads is running.
func freeze(t testing.TB, pid int) {
	t.Helper()
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	eventually(t, "a process to stop", func() bool {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
		return !slices.ContainsFunc(threads, func(path string) bool {
			b, err := os.ReadFile(path)
			return err == nil && !bytes.Contains(b, []byte(") T "))
		})
	})
}

func fileExists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func (h *host) logs(text string) bool {
	log, _ := os.ReadFile(h.dir.ShimLog())
	return bytes.Contains(log, []byte(text))
}

// heldContainers returns the number of containers that the shim holds.
func (h *host) heldContainers() int {
	h.t.Helper()
	_, n, err := h.Hello(h.ctx)
	if err != nil {
		h.t.Fatal(err)
	}
	return n
}
