// SPDX-License-Identifier: BSD-2-Clause

package raft

import (
	"sync"

	hraft "github.com/hashicorp/raft"
)

// largeEntry is the size in bytes from which pacedLog slows down the reading of an entry.
const largeEntry = 16 << 10

// pacedLog returns large entries no faster than entries are applied. hashicorp/raft reads up to
// 8192 entries ahead of its FSM whatever their size, which can be gigabytes after a start.
type pacedLog struct {
	hraft.LogStore
	busy *sync.RWMutex // locked while an entry is applied
}

// GetLog implements hraft.LogStore.
func (p pacedLog) GetLog(index uint64, l *hraft.Log) error {
	err := p.LogStore.GetLog(index, l)
	if len(l.Data) >= largeEntry {
		p.busy.RLock()
		defer p.busy.RUnlock()
	}
	return err
}
