// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"satld/internal/host/oom"
	"satld/internal/host/priority"
	"satld/internal/util/loop"
	"satld/jail/internal/umask"
	"satld/jail/reap"
)

// commandLimit bounds a command of the runtime if the request does not.
const commandLimit = 60 * time.Second

// command runs a command of the runtime to its end, and kills it after limit.
func (s *server) command(argv []string, limit time.Duration, stdio [3]*os.File, target umask.Target) error {
	if limit <= 0 {
		limit = commandLimit
	}
	files := []uintptr{stdio[0].Fd(), stdio[1].Fd(), stdio[2].Fd()}
	// The command dies with the shim. Otherwise no shim would hold a container that it
	// creates afterwards. The kernel sends the signal when the forking thread ends, but
	// the shim's threads only end with the process.
	sys := syscall.SysProcAttr{Setsid: commandSetsid, Pdeathsig: syscall.SIGKILL}
	lowered := priority.Lowered(argv) // it may begin with another program, which may be what is missing
	var status <-chan syscall.WaitStatus
	pid, released, err := umask.Start(target, sys, func(sys *syscall.SysProcAttr) (pid int, err error) {
		pid, status, err = s.reaper.start(lowered, files, sys)
		return pid, err
	})
	if err != nil {
		return fmt.Errorf("run %s: %w", strings.Join(lowered, " "), err)
	}
	// The bundles of earlier releases have no score, so their execs get that of the runtime.
	if err := oom.Expose(pid); err != nil {
		slog.Warn("cannot expose the runtime to the OOM killer", "err", err)
	}
	select {
	case ws := <-status:
		if ws.Exited() && ws.ExitStatus() == 0 {
			awaitRelease(released, limit)
			return nil
		}
		return errorf(KindRuntime, "%s: exit status %d", strings.Join(argv, " "), reap.Code(ws))
	case <-time.After(limit):
		killCommand(pid)
		<-status
		return errorf(KindRuntime, "%s: killed after %v", strings.Join(argv, " "), limit)
	}
}

// awaitRelease waits until a new process is no longer traced, because it cannot be paused before.
func awaitRelease(released <-chan struct{}, limit time.Duration) {
	loop.Wait(context.Background(), released, limit)
}

// runQuietly is command with /dev/null as stdio.
func (s *server) runQuietly(argv []string, limit time.Duration) error {
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer null.Close()
	return s.command(argv, limit, [3]*os.File{null, null, null}, umask.None)
}

// pidLimit is how long after the end of a command its pid file may appear.
const pidLimit = 5 * time.Second

// awaitPid waits for a pid file and reads it.
func awaitPid(file string) (pid int, err error) {
	for deadline := time.Now().Add(pidLimit); ; time.Sleep(10 * time.Millisecond) {
		if pid, err = ReadPid(file); err == nil || time.Now().After(deadline) {
			return pid, err
		}
	}
}

// ReadPid reads a pid file of the runtime.
func ReadPid(file string) (int, error) {
	b, err := os.ReadFile(file)
	if err != nil {
		return 0, fmt.Errorf("read pid file of the runtime: %w", err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(b)))
	if err != nil || pid <= 0 {
		return 0, fmt.Errorf("read pid file %s of the runtime: %q is not a pid", file, b)
	}
	return pid, nil
}
