// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"context"
	"net/netip"

	"satld/internal/util/loop"
)

// bindBatch is how many new UDP ports of one container are bound at a time. Thousands take
// seconds, and the changes of all other services wait for Apply.
const bindBatch = 64

// postpone leaves to Run those pools that exceed bindBatch for their container. All are for UDP
// and have just got their first endpoint, so no client is served there yet. The caller holds the lock.
func (f *Forwarder) postpone(filled []*pool) {
	count := make(map[netip.Addr]int)
	for _, p := range filled {
		container := p.given.Endpoints[0].Addr()
		count[container]++
		if count[container] > bindBatch {
			p.postponed = true
			loop.Nudge(f.backlog)
		}
	}
}

// runBacklog binds postponed ports until ctx is done.
func (f *Forwarder) runBacklog(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-f.backlog:
			f.bindPostponed()
		}
	}
}

// bindPostponed binds one batch, and asks for the next one if any pool is left.
func (f *Forwarder) bindPostponed() {
	f.mu.Lock()
	defer f.mu.Unlock()
	batch := make(map[uint16]bool)
	for _, p := range f.pools {
		if !p.postponed {
			continue
		}
		if len(batch) == bindBatch {
			loop.Nudge(f.backlog)
			break
		}
		p.postponed, batch[p.key.Published] = false, true
	}
	f.listen(func(port uint16) bool { return batch[port] })
}
