// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	specs "github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"satld/jail/entry"
	"satld/jail/seccomp"
	"satld/test/testutil"
)

func TestStatus(t *testing.T) {
	for command, want := range map[string]syscall.WaitStatus{"exit 0": 0, "exit 3": 3 << 8, "kill -9 $$": 9, "kill -15 $$": 15} {
		if ws := run(t, request(t, command)).status(); ws != want {
			t.Errorf("%s: status %#x, want %#x", command, ws, want)
		}
	}
}

// A tree of processes in separate sessions, some of them orphans. Each
// prints its pid, and the last a dot.
const tree = `
trap '' HUP INT TERM
echo $$
setsid sh -c 'echo $$; setsid sleep 1000 & echo $!; sleep 1000' &
(setsid sh -c 'echo $$; sleep 1000 & echo $!; wait' &)
`

// pids reads what tree prints.
func (p *probe) pids() []int {
	p.t.Helper()
	pids := make([]int, 5)
	for i := range pids {
		if _, err := fmt.Fscanln(p.output, &pids[i]); err != nil {
			p.t.Fatal(err)
		}
	}
	return pids
}

// When the end of a command is reported, nothing that it started is left.
func TestKillsAllProcesses(t *testing.T) {
	end := filepath.Join(t.TempDir(), "end")
	for name, c := range map[string]struct {
		end  func(*probe)
		want syscall.WaitStatus
	}{
		"by itself": {func(*probe) { os.WriteFile(end, nil, 0o600) }, 4 << 8},
		"by the daemon": {func(p *probe) {
			rc, err := p.control.SyscallConn()
			if err != nil {
				t.Fatal(err)
			}
			rc.Control(func(fd uintptr) { syscall.Shutdown(int(fd), syscall.SHUT_WR) })
		}, 9},
	} {
		os.Remove(end)
		p := run(t, request(t, tree+"until [ -e "+end+" ]; do sleep 0.01; done; exit 4"))
		pids := p.pids()
		c.end(p)
		if ws := p.status(); ws != c.want {
			t.Errorf("%s: status %#x, want %#x", name, ws, c.want)
		}
		for _, pid := range pids {
			if !gone(pid) {
				t.Errorf("%s: process %d of %v is left", name, pid, pids)
			}
		}
	}

	p := run(t, request(t, tree+"exec sleep 1000"))
	pids := p.pids()
	p.control.Close() // the daemon is killed
	eventually(t, "the end of all processes", func() bool { return !slices.ContainsFunc(pids, func(pid int) bool { return !gone(pid) }) })
	if err := p.cmd.Wait(); err != nil {
		t.Error(err)
	}
}

// A forked process can escape one write to cgroup.kill, so it is written again
// while anything is left. Here it is a pipe and kills nothing.
func TestKillsUntilNothingIsLeft(t *testing.T) {
	kills, kill, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer kills.Close()
	p := newProbe(t, kill)
	kill.Close()
	req := request(t, "sleep 1000 >&- & echo $!")
	req.Kill = true
	p.send(req.Encode())
	var left int
	if _, err := fmt.Fscan(p.output, &left); err != nil {
		t.Fatal(err)
	}
	if err := kills.SetReadDeadline(time.Now().Add(testutil.Scaled(patience))); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(kills, make([]byte, 3)); err != nil {
		t.Errorf("not killed three times while a process was left: %v", err)
	}
	if err := syscall.Kill(left, syscall.SIGKILL); err != nil {
		t.Error(err)
	}
	if ws := p.status(); ws != 0 {
		t.Errorf("status %#x", ws)
	}
}

func TestConfinement(t *testing.T) {
	dir := t.TempDir()
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	const net = 1 << unix.CAP_NET_BIND_SERVICE
	req := entry.Request{
		Argv: []string{"sh", "-c", `ls /proc/$$/fd; cat /proc/self/status; pwd; umask; ulimit -n; echo "$A"`},
		Env:  []string{"PATH=" + os.Getenv("PATH"), "A=b"}, Cwd: dir, UID: 1001, GID: 1002, Groups: []uint32{1003, 1004},
		Bounding: net | 1<<unix.CAP_KILL, Effective: net, Permitted: net, Inheritable: net, Ambient: net, NoNewPrivs: true,
		Rlimits: []entry.Rlimit{{Resource: syscall.RLIMIT_NOFILE, Soft: 77, Hard: 99}},
	}
	p := run(t, req)
	if ws := p.status(); ws != 0 {
		t.Errorf("status %#x", ws)
	}
	text := p.prints()
	lines := strings.Split(text, "\n")
	for _, want := range []string{
		"Uid:\t1001\t1001\t1001\t1001", "Gid:\t1002\t1002\t1002\t1002", "Groups:\t1003 1004 ",
		"CapInh:\t0000000000000400", "CapPrm:\t0000000000000400", "CapEff:\t0000000000000400", "CapBnd:\t0000000000000420", "CapAmb:\t0000000000000400",
		"NoNewPrivs:\t1", "Seccomp:\t0", "SigIgn:\t0000000000000000", dir, "0022", "77", "b",
	} {
		if !slices.Contains(lines, want) {
			t.Errorf("%q is missing", want)
		}
	}
	if !strings.HasPrefix(text, "0\n1\n2\nName:") {
		t.Error("it has other files than stdio")
	}
	if t.Failed() {
		t.Log(text)
	}
}

// The filter holds for the command.
func TestFilter(t *testing.T) {
	filter, err := seccomp.Compile(&specs.LinuxSeccomp{
		DefaultAction: specs.ActAllow,
		Syscalls:      []specs.LinuxSyscall{{Names: []string{"mkdir", "mkdirat"}, Action: specs.ActErrno}},
	})
	if err != nil {
		t.Fatal(err)
	}
	filtered := func(process any) bool {
		t.Helper()
		b, err := os.ReadFile(fmt.Sprintf("/proc/%v/status", process))
		if err != nil {
			t.Fatal(err)
		}
		return strings.Contains(string(b), "\nSeccomp:\t2\n")
	}
	for _, noNewPrivs := range []bool{false, true} {
		dir := t.TempDir()
		req := request(t, "until [ -e "+dir+"/go ]; do sleep 0.01; done; mkdir "+dir+"/made")
		req.Filter, req.NoNewPrivs = filter, noNewPrivs
		p := run(t, req)
		if !filtered(p.started()) {
			t.Errorf("no_new_privs %t: the command has no filter", noNewPrivs)
		}
		if err := os.WriteFile(dir+"/go", nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if ws := p.exited(); ws.ExitStatus() != 1 {
			t.Errorf("a forbidden call: status %#x", ws)
		}
	}
}

func TestCannotRun(t *testing.T) {
	plain := filepath.Join(t.TempDir(), "plain")
	if err := os.WriteFile(plain, []byte("x"), 0o644); err != nil {
		t.Fatal(err)
	}
	garbage := filepath.Join(t.TempDir(), "garbage")
	if err := os.WriteFile(garbage, []byte("x"), 0o755); err != nil {
		t.Fatal(err)
	}
	for want, change := range map[string]func(*entry.Request){
		`exec: "no-such-program": executable file not found in $PATH`:                   func(r *entry.Request) { r.Argv = []string{"no-such-program"} },
		`exec: "/no/program": stat /no/program: no such file or directory`:              func(r *entry.Request) { r.Argv = []string{"/no/program"} },
		`exec: "/usr": is a directory`:                                                  func(r *entry.Request) { r.Argv = []string{"/usr"} },
		`exec: "` + plain + `": permission denied`:                                      func(r *entry.Request) { r.Argv = []string{plain} },
		`exec: "` + garbage + `": exec format error`:                                    func(r *entry.Request) { r.Argv = []string{garbage} },
		`chdir to cwd ("/no/dir") set in config.json failed: no such file or directory`: func(r *entry.Request) { r.Cwd = "/no/dir" },
		`set a resource limit: invalid argument`:                                        func(r *entry.Request) { r.Rlimits = []entry.Rlimit{{Resource: 7, Soft: 2, Hard: 1}} },
		`set ambient capabilities: operation not permitted`:                             func(r *entry.Request) { r.Ambient = 1 },
	} {
		req := request(t, "exit 0")
		change(&req)
		if r := run(t, req).report(); r.Kind != entry.Failed || r.Text != want {
			t.Errorf("reported %c %q, want %q", r.Kind, r.Text, want)
		}
	}
	p := newProbe(t, nil)
	req := request(t, "exit 0")
	b := req.Encode()
	binary.LittleEndian.PutUint32(b[4:], entry.Version+1)
	p.send(b)
	if r := p.report(); r.Kind != entry.Failed || !strings.Contains(r.Text, "different builds") {
		t.Errorf("another version: reported %c %q", r.Kind, r.Text)
	}
}
