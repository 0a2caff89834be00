// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/jail/entry"
	"satld/test/testutil"
)

const asHelper = "SATL_INIT_TEST"

// The test binary is satl-init as well.
func TestMain(m *testing.M) {
	if os.Getenv(asHelper) != "" {
		os.Unsetenv(asHelper)
		main()
		os.Exit(0)
	}
	os.Exit(m.Run())
}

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

// probe is a satl-init that runs a command, and the daemon's side of it.
type probe struct {
	t       *testing.T
	cmd     *exec.Cmd
	control *os.File
	output  *os.File // of the command
}

// newProbe prepares satl-init without a request. kill is used in place of cgroup.kill.
func newProbe(t *testing.T, kill *os.File) *probe {
	t.Helper()
	if !testutil.Privileged() {
		t.Skip("SKIPPED: satl-init starts as root")
	}
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	syscall.SetNonblock(pair[0], true) // for deadlines
	theirs := os.NewFile(uintptr(pair[1]), "helper")
	defer theirs.Close()
	output, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	p := &probe{t: t, cmd: exec.Command("/proc/self/exe"), control: os.NewFile(uintptr(pair[0]), "control"), output: output}
	p.cmd.Env = append(os.Environ(), asHelper+"=1")
	p.cmd.Stdout, p.cmd.Stderr = w, w
	if kill == nil {
		kill = theirs
	}
	// From entry.ControlFD on; the last one stands for files that the daemon inherited.
	p.cmd.ExtraFiles = []*os.File{theirs, theirs, kill, theirs}
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	deadline := time.Now().Add(testutil.Scaled(patience))
	p.control.SetDeadline(deadline)
	p.output.SetDeadline(deadline)
	t.Cleanup(func() {
		p.control.Close() // which kills all that the command started
		p.output.Close()
		p.cmd.Wait()
	})
	return p
}

// request returns one that runs a shell command as root with the test's capabilities.
func request(t *testing.T, command string) entry.Request {
	t.Helper()
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		t.Fatal(err)
	}
	var caps uint64
	_, rest, _ := strings.Cut(string(status), "CapPrm:")
	if _, err := fmt.Sscanf(rest, "%x", &caps); err != nil {
		t.Fatal(err)
	}
	return entry.Request{
		Argv: []string{"sh", "-c", command}, Env: os.Environ(), Cwd: "/", Bounding: ^uint64(0), Effective: caps, Permitted: caps,
	}
}

func (p *probe) send(b []byte) {
	p.t.Helper()
	if _, err := p.control.Write(b); err != nil {
		p.t.Fatal(err)
	}
}

// run starts satl-init with a request.
func run(t *testing.T, req entry.Request) *probe {
	t.Helper()
	p := newProbe(t, nil)
	p.send(req.Encode())
	return p
}

func (p *probe) report() entry.Report {
	p.t.Helper()
	head := make([]byte, 4)
	if _, err := io.ReadFull(p.control, head); err != nil {
		p.t.Fatalf("satl-init reports nothing: %v", err)
	}
	b := make([]byte, entry.Length(head))
	if _, err := io.ReadFull(p.control, b); err != nil {
		p.t.Fatal(err)
	}
	r, err := entry.DecodeReport(b)
	if err != nil {
		p.t.Fatal(err)
	}
	return r
}

// started returns the pid of the command, which runs.
func (p *probe) started() int {
	p.t.Helper()
	r := p.report()
	if r.Kind != entry.Started || r.Value == 0 {
		p.t.Fatalf("reported %c %d %s, want a start", r.Kind, r.Value, r.Text)
	}
	return int(r.Value)
}

func (p *probe) exited() syscall.WaitStatus {
	p.t.Helper()
	r := p.report()
	if r.Kind != entry.Exited {
		p.t.Fatalf("reported %c %s, want an exit", r.Kind, r.Text)
	}
	return syscall.WaitStatus(r.Value)
}

func (p *probe) status() syscall.WaitStatus {
	p.t.Helper()
	p.started()
	return p.exited()
}

// prints returns all output of the command and of what it started.
func (p *probe) prints() string {
	p.t.Helper()
	b, err := io.ReadAll(p.output)
	if err != nil {
		p.t.Fatal(err)
	}
	return string(b)
}

func gone(pid int) bool { return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) }
