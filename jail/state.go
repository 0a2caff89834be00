// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	specs "github.com/opencontainers/runtime-spec/specs-go"

	"satld/internal/fault"
	"satld/jail/shim"
)

// The files of a container's directory, besides those of package shim.
const (
	configFile = "config.json"
	pidFile    = "pid"
	errorFile  = "runtime.log"
)

// stateDir is this package's state directory. It contains a directory for each container, with
// its bundle, its log, and the shim's records of its first process.
type stateDir struct{ shim.Dir }

// runtime returns the directory where the container runtime keeps its own state. It has
// one entry for each container that the runtime knows.
func (d stateDir) runtime() string { return filepath.Join(string(d.Dir), "runtime") }

func (d stateDir) file(id, name string) string { return filepath.Join(d.Container(id), name) }

// checkID returns an error for an ID that is unsafe in a path or a command line. Dots are not
// allowed, because the names of FreeBSD's jails cannot contain them.
func checkID(id string) error {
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

// exists returns a "not found" error unless the container was created and not yet
// forgotten.
func (d stateDir) exists(id string) error {
	_, err := os.Lstat(d.Container(id))
	if errors.Is(err, fs.ErrNotExist) {
		return notFound(id)
	}
	return err
}

// live returns a container's first process and reports whether it is alive. The
// error is shim.ErrDamaged if the record of that process cannot be read.
func (d stateDir) live(id string) (shim.Init, bool, error) {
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
		return init, false, d.exists(id)
	}
	return init, alive(init), nil
}

// alive reports whether a process still runs. Its start time distinguishes it from
// a later process with the same pid.
func alive(p shim.Init) bool {
	ticks, err := shim.StartTicks(p.Pid)
	return err == nil && ticks == p.Ticks
}

// running reports whether a container runs, and the pid of its first process. A created
// container that was not started does not run: its first process still belongs to the runtime.
func (d stateDir) running(id string) (pid int, running bool, err error) {
	init, live, err := d.live(id)
	if err != nil || !live {
		return 0, false, err
	}
	_, started, err := d.ReadStarted(id)
	return init.Pid, started, err
}

// runningPid returns the pid of a container's first process, or Docker's conflict error unless
// the container runs.
func (d stateDir) runningPid(id string) (int, error) {
	pid, running, err := d.running(id)
	if err == nil && !running {
		err = notRunning(id)
	}
	return pid, err
}

// requireRunning returns the error of runningPid.
func (d stateDir) requireRunning(id string) error {
	_, err := d.runningPid(id)
	return err
}

// bundle reads the config.json of a container's bundle.
func (d stateDir) bundle(id string) (*specs.Spec, error) {
	b, err := os.ReadFile(d.file(id, configFile))
	if errors.Is(err, fs.ErrNotExist) {
		if err := d.exists(id); err != nil {
			return nil, err
		}
		return nil, notRunning(id)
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
