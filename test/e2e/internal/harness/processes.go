// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
)

// Proc is a process of the machine.
type Proc struct {
	Pid, Ppid int
	Comm      string
	State     string // one letter of ps(1)
	Args      string
	cmdline   string // the arguments, each followed by a zero byte
}

// Procs lists the processes of the machine, including those of containers.
func Procs() []Proc { return local.processes() }

func (p *Proc) setCommandLine(raw []byte) {
	p.cmdline = string(raw)
	p.Args = strings.TrimSpace(strings.ReplaceAll(p.cmdline, "\x00", " "))
}

func (p Proc) String() string { return fmt.Sprintf("%d(%s %s %q)", p.Pid, p.Comm, p.State, p.Args) }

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
	for _, p := range Procs() {
		if strings.Contains(p.cmdline, word) {
			pids = append(pids, p.Pid)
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

// ParentOf returns the parent of a process that must exist.
func ParentOf(t *testing.T, pid int) int {
	t.Helper()
	for _, p := range Procs() {
		if p.Pid == pid {
			return p.Ppid
		}
	}
	t.Fatalf("process %d does not exist", pid)
	return 0
}
