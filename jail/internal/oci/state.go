// SPDX-License-Identifier: BSD-2-Clause

package oci

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/containerd/errdefs"
	specs "github.com/opencontainers/runtime-spec/specs-go"

	"satld/internal/util/fault"
	"satld/jail/shim"
)

// The files of a container's directory, besides those of package shim.
const (
	ConfigFile = "config.json"
	PidFile    = "pid"
	ErrorFile  = "runtime.log"
)

// StateDir is package jail's state directory. It contains a directory for each container, with
// its bundle, its log, and the shim's records of its first process.
type StateDir struct{ shim.Dir }

// Runtime returns the directory where the container runtime keeps its own state. It has
// one entry for each container that the runtime knows.
func (d StateDir) Runtime() string { return filepath.Join(string(d.Dir), "runtime") }

// File returns the path of a file in a container's directory.
func (d StateDir) File(id, name string) string { return filepath.Join(d.Container(id), name) }

// CheckID returns an error for an ID that is unsafe in a path or a command line. Dots are not
// allowed, because the names of FreeBSD's jails cannot contain them.
func CheckID(id string) error {
	if len(id) == 0 || len(id) > 128 {
		return fault.Invalid("container ID %q: must have 1 to 128 characters", id)
	}
	for _, c := range id {
		if !(c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '_' || c == '-') || id[0] == '-' {
			return fault.Invalid("container ID %q: only letters, digits, - and _ are allowed, and no leading -", id)
		}
	}
	return nil
}

// Exists returns a "not found" error unless the container was created and not yet
// forgotten.
func (d StateDir) Exists(id string) error {
	_, err := os.Lstat(d.Container(id))
	if errors.Is(err, fs.ErrNotExist) {
		return notFound(id)
	}
	return err
}

// Live returns a container's first process and reports whether it is alive. The
// error is shim.ErrDamaged if the record of that process cannot be read.
func (d StateDir) Live(id string) (shim.Init, bool, error) {
	if _, ended, err := d.ReadExit(id); ended || errors.Is(err, shim.ErrDamaged) {
		return shim.Init{}, false, nil // even a damaged exit record means that it has ended
	} else if err != nil {
		return shim.Init{}, false, err
	}
	init, ok, err := d.ReadInit(id)
	if err != nil {
		return init, false, err
	}
	if !ok {
		return init, false, d.Exists(id)
	}
	return init, Alive(init), nil
}

// Alive reports whether a process still runs. Its start time distinguishes it from
// a later process with the same pid.
func Alive(p shim.Init) bool {
	ticks, err := shim.StartTicks(p.Pid)
	return err == nil && ticks == p.Ticks
}

// Running reports whether a container runs, and the pid of its first process. A created
// container that was not started does not run: its first process still belongs to the runtime.
func (d StateDir) Running(id string) (pid int, running bool, err error) {
	init, live, err := d.Live(id)
	if err != nil || !live {
		return 0, false, err
	}
	_, started, err := d.ReadStarted(id)
	return init.Pid, started, err
}

// RunningPid returns the pid of a container's first process, or Docker's conflict error unless
// the container runs.
func (d StateDir) RunningPid(id string) (int, error) {
	pid, running, err := d.Running(id)
	if err == nil && !running {
		err = NotRunning(id)
	}
	return pid, err
}

// RequireRunning returns the error of RunningPid.
func (d StateDir) RequireRunning(id string) error {
	_, err := d.RunningPid(id)
	return err
}

// Bundle reads the config.json of a container's bundle.
func (d StateDir) Bundle(id string) (*specs.Spec, error) {
	b, err := os.ReadFile(d.File(id, ConfigFile))
	if errors.Is(err, fs.ErrNotExist) {
		if err := d.Exists(id); err != nil {
			return nil, err
		}
		return nil, NotRunning(id)
	}
	if err != nil {
		return nil, fmt.Errorf("read bundle of container %s: %w", id, err)
	}
	var c specs.Spec
	if err := json.Unmarshal(b, &c); err != nil {
		return nil, fmt.Errorf("read bundle of container %s: %w", id, err)
	}
	return &c, nil
}

// ResolveSharing finds the namespaces of other containers that a new one joins.
func (d StateDir) ResolveSharing(spec *Spec) error {
	for _, ns := range []struct {
		*Namespace
		file string
	}{{&spec.PID, "pid"}, {&spec.IPC, "ipc"}} {
		if ns.Of == "" {
			continue
		}
		pid, err := d.RunningPid(ns.Of)
		if err != nil {
			return err
		}
		ns.Path = fmt.Sprintf("/proc/%d/ns/%s", pid, ns.file)
	}
	return nil
}

// MayExist reports whether path exists or cannot be examined.
func MayExist(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// notFound returns Docker's error for an unknown container.
func notFound(id string) error {
	return errdefs.ErrNotFound.WithMessage("No such container: " + id)
}

// NotRunning returns Docker's error for a container that does not run.
func NotRunning(id string) error {
	return errdefs.ErrConflict.WithMessage("container " + id + " is not running")
}
