// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"satld/test/testutil"
)

// first returns `satl-init -- sh -c COMMAND`.
func first(argv ...string) *exec.Cmd {
	cmd := exec.Command("/proc/self/exe", append([]string{"--"}, argv...)...)
	cmd.Env = append(os.Environ(), asHelper+"=1")
	return cmd
}

func TestFirstProcessStatus(t *testing.T) {
	for command, want := range map[string]int{"exit 0": 0, "exit 3": 3, "kill -9 $$": 137} {
		cmd := first("sh", "-c", command)
		cmd.Run()
		if code := cmd.ProcessState.ExitCode(); code != want {
			t.Errorf("%s: exit code %d, want %d", command, code, want)
		}
	}
	garbage := filepath.Join(t.TempDir(), "garbage")
	if err := os.WriteFile(garbage, []byte("x"), 0o755); err != nil {
		t.Fatal(err)
	}
	for program, want := range map[string]int{"no-such-program": 127, "/no/such/program": 127, garbage: 126, "/": 126, "/etc/passwd": 126} {
		cmd := first(program)
		out, _ := cmd.CombinedOutput()
		if code := cmd.ProcessState.ExitCode(); code != want || !strings.Contains(string(out), program) {
			t.Errorf("%s: exit code %d, want %d; it says %q", program, code, want, out)
		}
	}
}

func TestFirstProcessPassesSignals(t *testing.T) {
	cmd := first("sh", "-c", "trap 'exit 5' TERM; echo ready; while :; do sleep 0.01; done")
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(out).ReadString('\n'); line != "ready\n" {
		t.Errorf("output %q, error %v", line, err)
	}
	cmd.Process.Signal(syscall.SIGTERM)
	cmd.Wait()
	if code := cmd.ProcessState.ExitCode(); code != 5 {
		t.Errorf("exit code %d", code)
	}
}

// In a PID namespace all orphans become children of the first process.
func TestFirstProcessReapsOrphans(t *testing.T) {
	if !testutil.Privileged() {
		t.Skip("SKIPPED: needs root for a PID namespace")
	}
	cmd := first("sh", "-c", "for i in 1 2 3; do (true &); done; echo ready; read x")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(out).ReadString('\n'); line != "ready\n" {
		t.Errorf("output %q, error %v", line, err)
	}
	eventually(t, "the orphans to be reaped", func() bool {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", cmd.Process.Pid))
		n := 0
		for _, path := range threads {
			b, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			n += len(strings.Fields(string(b)))
		}
		return n == 1
	})
	io.WriteString(in, "\n")
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
}

func TestLookPath(t *testing.T) {
	dir := t.TempDir()
	for name, mode := range map[string]os.FileMode{"a/tool": 0o644, "b/tool": 0o755, "b/only": 0o755} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, mode); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ name, path, cwd, want string }{
		{"tool", dir + "/a:" + dir + "/b", "/", dir + "/b/tool"},
		{"tool", "b", dir, dir + "/b/tool"},
		{"tool", "", dir + "/b", dir + "/b/tool"},
		{"./tool", "", dir + "/b", dir + "/b/./tool"},
		{"b/only", dir, dir, dir + "/b/only"},
		{"only", dir + "/a", "/", ""},
		{dir + "/a/tool", "", "/", ""},
	} {
		got, err := lookPath(c.name, []string{"PATH=wrong", "PATH=" + c.path}, c.cwd)
		if got != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
	}
}
