// SPDX-License-Identifier: BSD-2-Clause

package agent

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/host/atomicfile"
)

// Sweeper is an Executor that finds its tasks from before the agent's start, as satld's does. For any other,
// the agent keeps a file for each task in Agent.Dir.
type Sweeper interface {
	// Sweep stops and removes the tasks that are not assigned to this node.
	Sweep(assigned func(taskID string) bool)
}

func (a *Agent) file(taskID string) string {
	return filepath.Join(a.Dir, "task-"+filepath.Base(taskID))
}

// remember writes a task's file, unless the executor needs none.
func (a *Agent) remember(t *api.Task) error {
	if _, ok := a.Executor.(Sweeper); ok {
		return nil
	}
	data, err := t.Marshal()
	if err != nil {
		return err
	}
	return errors.Join(os.MkdirAll(a.Dir, 0o700), atomicfile.Write(a.file(t.ID), data, 0o600))
}

// sweep removes the tasks that are not assigned. The caller holds the lock.
func (a *Agent) sweep(assigned func(taskID string) bool) {
	if s, ok := a.Executor.(Sweeper); ok {
		s.Sweep(assigned)
		return
	}
	files, _ := filepath.Glob(a.file("*")) // the pattern is valid
	for _, file := range files {
		var old api.Task
		if data, err := os.ReadFile(file); err != nil || old.Unmarshal(data) != nil {
			a.Log.Warn("cannot read the file of an earlier task", "file", file, "err", err)
		} else if !assigned(old.ID) {
			a.Log.Info("removing task that is no longer assigned to this node", "task_id", old.ID)
			old.Status.State = api.TaskStateOrphaned
			a.remove(a.add(&old))
		}
	}
}
