// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// LogPeak logs the daemon's highest resident memory, which includes the mapped pages of raft's log.
func (d *Daemon) LogPeak(after string) {
	d.T.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", d.Cmd.Process.Pid))
	if err != nil {
		d.T.Fatal(err)
	}
	d.T.Logf("after %s: %s", after, regexp.MustCompile(`(VmHWM|RssAnon):.*`).FindAll(status, -1))
}

// Proc is a process as /proc shows it.
type Proc struct {
	Pid, Ppid int
	Comm      string
	State     string // one letter of ps(1)
	Args      string
}

func (p Proc) String() string { return fmt.Sprintf("%d(%s %s %q)", p.Pid, p.Comm, p.State, p.Args) }

// Procs lists the processes of a mounted procfs.
func Procs(dir string) (list []Proc) {
	processes, _ := filepath.Glob(filepath.Join(dir, "[0-9]*"))
	for _, path := range processes {
		data, err := os.ReadFile(filepath.Join(path, "stat"))
		if err != nil {
			continue // it has ended
		}
		pid, rest, ok := strings.Cut(string(data), " (")
		end := strings.LastIndex(rest, ") ")
		if !ok || end < 0 {
			continue
		}
		fields := strings.Fields(rest[end+2:])
		p := Proc{Comm: rest[:end], State: fields[0]}
		p.Pid, _ = strconv.Atoi(pid)
		p.Ppid, _ = strconv.Atoi(fields[1])
		args, _ := os.ReadFile(filepath.Join(path, "cmdline"))
		p.Args = strings.TrimSpace(string(bytes.ReplaceAll(args, []byte{0}, []byte{' '})))
		list = append(list, p)
	}
	return list
}

// ProcessAlive reports whether a process exists and is not a zombie.
func ProcessAlive(pid int) bool {
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && !bytes.Contains(data, []byte(") Z "))
}

// Signal sends a signal to a process that must exist.
func Signal(t *testing.T, pid int, sig syscall.Signal) {
	t.Helper()
	if err := syscall.Kill(pid, sig); err != nil {
		t.Fatalf("signal %d to %d: %v", sig, pid, err)
	}
}

// ProcessesOf returns the PIDs of the processes whose command line contains
// word.
func ProcessesOf(word string) (pids []int) {
	found, _ := filepath.Glob("/proc/[0-9]*")
	for _, p := range found {
		if data, err := os.ReadFile(p + "/cmdline"); err == nil && bytes.Contains(data, []byte(word)) {
			if pid, err := strconv.Atoi(filepath.Base(p)); err == nil {
				pids = append(pids, pid)
			}
		}
	}
	return pids
}

// PidOf returns the PID of a running container.
func (d *Daemon) PidOf(name string) int {
	d.T.Helper()
	c, ok := d.FindContainer(name)
	if !ok || !c.State.Running {
		d.T.Fatalf("container %s does not run", name)
	}
	return c.State.Pid
}
