// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"errors"
	"os"
	"sync"
	"syscall"
)

// reaper reaps all children of the shim: the runtime's commands, the processes that these
// leave behind, and other orphans. A process that a command leaves behind may end before it is
// claimed. Therefore reaper keeps all unclaimed statuses while such a command runs.
type reaper struct {
	mu        sync.Mutex
	waiting   map[int]chan<- syscall.WaitStatus // by pid
	unclaimed map[int]syscall.WaitStatus        // by pid
	commands  int                               // running commands that may leave a process behind
}

func newReaper() *reaper {
	return &reaper{waiting: make(map[int]chan<- syscall.WaitStatus), unclaimed: make(map[int]syscall.WaitStatus)}
}

// run reaps whenever children receives SIGCHLD.
func (r *reaper) run(children <-chan os.Signal) {
	for range children {
		r.reap()
		r.resumeSuspended()
	}
}

func (r *reaper) reap() {
	for {
		// The lock spans the wait and the delivery here, and the fork and the
		// registration in start, so a pid cannot be reused in between.
		r.mu.Lock()
		var ws syscall.WaitStatus
		pid, err := reapAny(&ws)
		if errors.Is(err, syscall.EINTR) {
			r.mu.Unlock()
			continue
		}
		if err != nil || pid <= 0 {
			r.mu.Unlock()
			return
		}
		if ch, ok := r.waiting[pid]; ok {
			delete(r.waiting, pid)
			ch <- ws // never blocks: the channel has a buffer
		} else if r.commands > 0 {
			r.unclaimed[pid] = ws
		}
		r.mu.Unlock()
	}
}

// start starts a command. The channel receives its status.
func (r *reaper) start(argv []string, files []uintptr, sys *syscall.SysProcAttr) (int, <-chan syscall.WaitStatus, error) {
	ch := make(chan syscall.WaitStatus, 1)
	r.mu.Lock()
	defer r.mu.Unlock()
	pid, err := syscall.ForkExec(argv[0], argv, &syscall.ProcAttr{Env: os.Environ(), Files: files, Sys: sys})
	if err != nil {
		return 0, nil, err
	}
	r.waiting[pid] = ch
	return pid, ch, nil
}

// statusUnknown is neither an exit nor a signal: its code is -1.
const statusUnknown = syscall.WaitStatus(0x7f)

// claim returns a channel that receives the status of a process that a command has left
// behind.
func (r *reaper) claim(pid int) <-chan syscall.WaitStatus {
	ch := make(chan syscall.WaitStatus, 1)
	r.mu.Lock()
	defer r.mu.Unlock()
	if ws, ok := r.unclaimed[pid]; ok {
		delete(r.unclaimed, pid)
		ch <- ws
	} else if syscall.Kill(pid, 0) == syscall.ESRCH {
		ch <- statusUnknown // the command reaped it
	} else {
		r.waiting[pid] = ch
	}
	return ch
}

// kill kills a claimed process unless it was reaped, because its pid may then be reused.
func (r *reaper) kill(pid int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, ok := r.waiting[pid]; ok {
		syscall.Kill(pid, syscall.SIGKILL)
	}
}

// keepUnclaimed keeps unclaimed statuses until done is called.
func (r *reaper) keepUnclaimed() (done func()) {
	r.mu.Lock()
	r.commands++
	r.mu.Unlock()
	return func() {
		r.mu.Lock()
		if r.commands--; r.commands == 0 {
			clear(r.unclaimed)
		}
		r.mu.Unlock()
	}
}
