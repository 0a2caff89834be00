// SPDX-License-Identifier: BSD-2-Clause

package logs

import (
	"sync"

	"github.com/docker/docker/api/types/swarm"

	"satld/executor"
)

// keptSources is how many tasks Sources remembers at least.
const keptSources = 2048

// Sources remembers the tasks whose lines were sent last. The docker CLI inspects the task of each line, and
// gives up if that fails. But a task that crashes is often deleted before the client has read its lines.
// The zero value is ready to use.
type Sources struct {
	mu           sync.Mutex
	newer, older map[string]source // by task ID
}

type source struct {
	serviceID, nodeID string
	slot              uint64
}

func (s *Sources) add(c executor.Snapshot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.newer == nil || len(s.newer) >= keptSources {
		s.newer, s.older = make(map[string]source), s.newer
	}
	s.newer[c.TaskID] = source{c.ServiceID, c.NodeID, c.Slot}
}

// Deleted returns what is known about a task that the store no longer has.
func (s *Sources) Deleted(id string) (swarm.Task, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	from, ok := s.newer[id]
	if !ok {
		from, ok = s.older[id]
	}
	return swarm.Task{
		ID: id, ServiceID: from.serviceID, NodeID: from.nodeID, Slot: int(from.slot), //nolint:gosec // at most the number of replicas
		DesiredState: swarm.TaskStateRemove, Status: swarm.TaskStatus{State: swarm.TaskStateRemove, Message: "deleted"},
	}, ok
}
