// SPDX-License-Identifier: BSD-2-Clause

// Command satl-init runs a probe's command inside a container. The daemon starts it in the
// container's namespaces for each probe. When the command ends, satl-init kills and reaps
// every process that the command has started, and then exits. The container's first process
// therefore never has to reap them.
//
// `satl-init -- COMMAND` is a minimal first process for a container (docker run --init).
//
// It must start within a millisecond, so it imports and allocates little.
package main

import (
	"os"
	"sync"
	"syscall"

	"satld/jail/entry"
)

const (
	prSetDumpable       = 4
	prSetChildSubreaper = 36
)

func main() {
	if len(os.Args) > 2 && os.Args[1] == "--" {
		os.Exit(firstProcess(os.Args[2:]))
	}
	// First hide this process's memory and working directory from the container's processes,
	// which can see it in /proc.
	prctl(prSetDumpable, 0)
	if err := syscall.Chdir("/"); err != nil {
		fail("chdir /: " + err.Error())
	}
	prctl(prSetChildSubreaper, 1)
	msg, err := readMessage(entry.ControlFD)
	if err != nil {
		os.Exit(1) // the daemon has ended, or did not start this process
	}
	req, err := entry.DecodeRequest(msg)
	if err != nil {
		fail(err.Error())
	}
	h := &helper{req: req}
	if !req.Kill {
		if h.procFD, err = openProc(); err != nil {
			fail("open /proc: " + err.Error())
		}
	}
	pid, err := h.spawn()
	if err != nil {
		fail(err.Error())
	}
	report(entry.Report{Kind: entry.Started, Value: uint32(pid)})
	go h.killOnInput(entry.ControlFD) // the daemon's side closes when the daemon ends the probe, or dies
	report(entry.Report{Kind: entry.Exited, Value: uint32(h.wait(pid))})
}

// helper runs the command of one request.
type helper struct {
	req    *entry.Request
	procFD int // the root of a procfs; unused with Request.Kill

	once sync.Once
}

// wait waits until the command has ended, and everything that it started is killed and
// reaped. It returns the command's status.
func (h *helper) wait(pid int) (status syscall.WaitStatus) {
	for {
		var ws syscall.WaitStatus
		got, err := syscall.Wait4(-1, &ws, 0, nil)
		switch {
		case err == syscall.EINTR:
		case err != nil: // ECHILD
			return status
		case got == pid:
			status = ws
			if !h.req.Outside { // the supervisors leave nothing
				h.kill()
			}
		}
	}
}

// killOnInput kills once fd has data or has ended.
func (h *helper) killOnInput(fd int) {
	_ = readFull(fd, make([]byte, 1))
	h.kill()
}

// kill sends SIGKILL to everything that the command started, again and again until
// satl-init exits: a child that is forked at the same moment can escape one attempt, even
// with cgroup.kill (cgroup_post_fork before Linux 6.14).
func (h *helper) kill() {
	h.once.Do(func() {
		h.killOnce()
		go func() {
			const first, most = 1e6, 50e6
			for pause := int64(first); ; pause = min(2*pause, most) {
				ts := syscall.NsecToTimespec(pause)
				_ = syscall.Nanosleep(&ts, nil)
				h.killOnce()
			}
		}()
	})
}

func (h *helper) killOnce() {
	switch {
	case h.req.Outside:
		killDescendants(h.procFD, supervisors)
	case h.req.Kill:
		_, _ = syscall.Write(entry.KillFD, []byte("1")) // after an error the daemon's time limit ends the probe
	default:
		killDescendants(h.procFD, 0)
	}
}

func prctl(op, arg uintptr) {
	if _, _, errno := syscall.RawSyscall6(syscall.SYS_PRCTL, op, arg, 0, 0, 0, 0); errno != 0 {
		fail("prctl: " + errno.Error())
	}
}
