// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"maps"
	"sync"
	"time"

	"satld/cluster/peers"
	"satld/internal/model/datapath"
)

// PathMemory hands the verdicts on data paths from one Exchange of a daemon to the next. A node that changes
// its role would otherwise send traffic into a path that it knows to be broken.
type PathMemory struct {
	mu     sync.Mutex
	states map[path]datapath.State
	losses peers.Losses
}

func (m *PathMemory) keep(states map[path]datapath.State, losses peers.Losses) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.states, m.losses = maps.Clone(states), losses
}

// newPathChecker returns a checker that continues where the last one has stopped.
func newPathChecker(t *Exchange, m *PathMemory) *PathChecker {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := &PathChecker{exchange: t, memory: m, states: map[path]datapath.State{}, met: map[string]time.Time{}, losses: m.losses, Reported: make(chan struct{}, 1)}
	maps.Copy(c.states, m.states)
	return c
}
