// SPDX-License-Identifier: BSD-2-Clause

package priority

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os/exec"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"satld/internal/util/loop"
)

// Govern keeps this process from starving the tasks, until ctx is done.
func Govern(ctx context.Context, log *slog.Logger) {
	if usualNice() == taskNice() {
		return
	}
	governed.Store(new(ownNice()))
	g := governor{cpus: runtime.NumCPU(), used: usedCPU, stepDown: stepDown}
	for range loop.Attempts(ctx, time.Second, time.Minute) {
		if err := g.run(ctx); err != nil {
			log.Warn("cannot adapt the priority of satld; its work can delay tasks", "err", err)
		}
	}
}

func usedCPU() (sum time.Duration) {
	for _, who := range []int{unix.RUSAGE_SELF, unix.RUSAGE_CHILDREN} {
		var use unix.Rusage
		unix.Getrusage(who, &use) //nolint:errcheck,gosec // it fails only for other arguments
		sum += time.Duration(use.Utime.Nano() + use.Stime.Nano())
	}
	return sum
}

// watchdogScript gives its parent a nice value after 2 seconds without a line of input. A thread
// could not do that: all have the same value, and a starved one can hold up the Go scheduler.
const watchdogScript = `while read -t 2 line; do :; done; exec /usr/bin/renice %d -p $PPID`

// watchdog is a lease: a child that has kept the usual priority.
type watchdog struct {
	cmd   *exec.Cmd
	input io.Writer
}

func stepDown() (lease, error) {
	cmd := exec.Command("/bin/sh", "-c", fmt.Sprintf(watchdogScript, usualNice())) //nolint:gosec // only a number varies
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	input, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, fmt.Errorf("start watchdog: %w", err)
	}
	w := watchdog{cmd, input}
	if err := setNice(0, lowest); err != nil {
		return nil, errors.Join(err, w.end())
	}
	return w, nil
}

func (w watchdog) renew() bool {
	_, err := io.WriteString(w.input, "\n")
	return err == nil
}

func (w watchdog) end() error {
	err := Restore(0)
	w.cmd.Process.Kill() //nolint:errcheck,gosec // it may have ended
	if failure := w.cmd.Wait(); w.cmd.ProcessState.ExitCode() > 0 {
		return errors.Join(err, fmt.Errorf("%s: %w", w.cmd, failure))
	}
	return err
}
