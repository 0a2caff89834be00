// SPDX-License-Identifier: BSD-2-Clause

// Package thaw resumes paused containers. The steps are data, so that the shim can take them when the daemon has died.
package thaw

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"

	"satld/internal/host/bsdsys"
)

// Steps say how to resume one container.
type Steps struct {
	Freezers []Freezer `json:",omitempty"` // on Linux
	Jail     Jail      `json:",omitzero"`  // on FreeBSD
}

// Freezer is the file that freezes a cgroup, with its values.
type Freezer struct{ Path, Frozen, Thawed string }

// Jail is paused with SIGSTOP.
type Jail struct {
	Name string
	Mark string // a file that exists from before the first SIGSTOP until after the last SIGCONT
}

// Run resumes the container if it is paused or being paused.
func (s Steps) Run() error {
	for _, f := range s.Freezers {
		if err := f.thaw(); err != nil {
			return err
		}
	}
	if s.Jail.Name == "" {
		return nil
	}
	return s.Jail.thaw()
}

func (f Freezer) thaw() error {
	state, err := os.ReadFile(f.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist), strings.HasPrefix(string(state), f.Thawed):
		return nil
	case err != nil:
		return err
	}
	return os.WriteFile(f.Path, []byte(f.Thawed), 0)
}

func (j Jail) thaw() error {
	if _, err := os.Stat(j.Mark); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	ctx := context.Background()
	found, exists, err := bsdsys.FindJail(ctx, bsdsys.Host, j.Name)
	if err != nil {
		return err
	}
	if !exists {
		return fmt.Errorf("no jail named %s", j.Name)
	}
	pids, err := bsdsys.Host.Processes(ctx, found.ID)
	if err != nil {
		return err
	}
	slices.Reverse(pids) // children mostly come first then, and their parents do not find them stopped
	if err := SignalAll(pids, syscall.SIGCONT); err != nil {
		return err
	}
	if err := os.Remove(j.Mark); !errors.Is(err, fs.ErrNotExist) { // the shim and the next daemon may both get here
		return err
	}
	return nil
}

// SignalAll sends a signal to those of the processes that still exist.
func SignalAll(pids []int, signal syscall.Signal) (failures error) {
	for _, pid := range pids {
		if err := syscall.Kill(pid, signal); err != nil && !errors.Is(err, syscall.ESRCH) {
			failures = errors.Join(failures, fmt.Errorf("send %q to process %d: %w", signal, pid, err))
		}
	}
	return failures
}
