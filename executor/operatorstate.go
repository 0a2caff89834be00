// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"satld/executor/internal/record"
	"satld/internal/host/atomicfile"
)

// operatorState holds what operators have set on this node. The store has it too. The copy on
// disk is used until the cluster sends the current state.
type operatorState struct {
	path    string
	saving  sync.Mutex  // held while the file is written
	unready atomic.Bool // the tasks of this node are withdrawn from traffic
	drained atomic.Bool

	shuttingDown atomic.Bool // not saved, so that the next daemon is active
}

func newOperatorState(dir string) *operatorState {
	return &operatorState{path: filepath.Join(dir, "node.json")}
}

// savedOperatorState is the content of the file.
type savedOperatorState struct{ Unready, Drained bool }

// save writes the current state.
func (o *operatorState) save() error {
	o.saving.Lock()
	defer o.saving.Unlock()
	data, err := json.Marshal(savedOperatorState{Unready: o.unready.Load(), Drained: o.drained.Load()})
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(o.path), 0o700); err != nil {
		return err
	}
	return atomicfile.Write(o.path, data, record.FileMode)
}

// load reads what an earlier daemon saved.
func (o *operatorState) load() error {
	data, err := os.ReadFile(o.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var saved savedOperatorState
	if err := json.Unmarshal(data, &saved); err != nil {
		return fmt.Errorf("read %s: %w", o.path, err)
	}
	o.unready.Store(saved.Unready)
	o.drained.Store(saved.Drained)
	return nil
}
