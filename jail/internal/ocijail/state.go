// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"satld/jail/shim"
)

// ocijailStates reads and removes ocijail's state of each container.
type ocijailStates struct {
	driver ocijail
	tool   tool
}

// ocijailState is the part of a container's state.json that satld uses.
type ocijailState struct {
	Pid      int    `json:"pid"`
	RootPath string `json:"root_path"`
}

func (s ocijailState) root() (path string, ok bool) { return s.RootPath, filepath.IsAbs(s.RootPath) }

func (o ocijailStates) dir(id string) string { return filepath.Join(o.driver.root, id) }

// read returns a container's state, which is empty if there is none or it is damaged.
func (o ocijailStates) read(id string) (s ocijailState, err error) {
	b, err := os.ReadFile(filepath.Join(o.dir(id), "state.json"))
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return s, fmt.Errorf("read ocijail's state of container %s: %w", id, err)
	}
	if json.Unmarshal(b, &s) != nil {
		return ocijailState{}, nil
	}
	return s, nil
}

// delete runs ocijail's delete command, which unmounts what ocijail has mounted. The jail must
// have been removed and have no processes. It returns an error if another process now has the
// pid of the first one, because ocijail would kill it.
func (o ocijailStates) delete(ctx context.Context, id string) error {
	if _, err := os.Lstat(o.dir(id)); err != nil {
		return nil
	}
	state, err := o.read(id)
	if err != nil {
		return err
	}
	if state.Pid > 0 {
		if _, err := shim.StartTicks(state.Pid); err == nil {
			return fmt.Errorf("delete container %s: another process now has the pid %d of its first one", id, state.Pid)
		}
	}
	if _, err := o.tool(ctx, o.driver.Remove(id)...); err != nil {
		return fmt.Errorf("delete container %s: %w", id, err)
	}
	return nil
}

// drop removes a container's state without ocijail. It removes single files and never a whole
// tree, because something may still be mounted there.
func (o ocijailStates) drop(id string) error {
	for _, name := range []string{"state.json", "state.lock", "start_wait", "readonly_root", ""} {
		if err := os.Remove(filepath.Join(o.dir(id), name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("remove ocijail's state of container %s: %w", id, err)
		}
	}
	return nil
}
