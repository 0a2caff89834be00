// SPDX-License-Identifier: BSD-2-Clause

package rollout

import (
	"satld/internal/model/condition"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/task"
)

// AwaitsMemory reports whether a task of a wave must not start yet. Its node says for how many tasks it has memory
// when it has prepared the task. A full node still gets one task at a time, because nothing else would free any memory.
//
// For example, a node runs 8 old tasks, and has memory for 9. Of a wave of two, one starts. The other starts when the
// first has taken over, and its old task has ended.
func AwaitsMemory(s *snapshot.Snapshot, t *snapshot.Task) bool {
	if !startsInWave(t) || !t.Slot.Live.Without(t).Runs() {
		return false
	}
	if t.Outdated {
		return true // a rollback or a later update is about to stop it
	}
	if !task.Prepared(t.Task) {
		return true
	}
	capacity := condition.Of(t.Task).Capacity
	if capacity == 0 {
		return false
	}
	onNode, waitHelps := 0, false
	for _, o := range s.Tasks {
		if !needsMemoryBefore(o, t) {
			continue
		}
		if o.NodeID == t.NodeID {
			onNode++
		}
		waitHelps = waitHelps || o.Stopping() || isExtra(o)
	}
	return onNode >= capacity && waitHelps
}

// needsMemoryBefore reports whether a task may have a process, or is ahead of a waiting one in its wave.
func needsMemoryBefore(t, waiting *snapshot.Task) bool {
	if !task.Occupies(t.Task) {
		return false
	}
	if !task.ToldToWait(t.Task) {
		return true
	}
	return startsInWave(t) && task.Prepared(t.Task) && t.ID < waiting.ID
}
