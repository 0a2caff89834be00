// SPDX-License-Identifier: BSD-2-Clause

// Package managing runs the background work of the API that needs a manager's store.
package managing

import (
	"context"
	"time"

	"satld/cluster/access"
	"satld/internal/util/loop"
)

// rolePeriod is how often a node checks whether it has become a manager.
const rolePeriod = 5 * time.Second

// Member is a node that may leave its cluster, or change its role.
type Member interface {
	access.State
	Ended() <-chan struct{}
}

// Run calls work for each membership as a manager, until ctx is done. The context of work ends with the membership.
func Run(ctx context.Context, m Member, work func(context.Context)) {
	for ctx.Err() == nil {
		ended := m.Ended()
		member, cancel := context.WithCancel(ctx)
		waiting := loop.Go(func() { loop.Wait(member, ended, -1); cancel() })
		// A node that has joined as a manager is one only when it has caught up.
		manages := loop.Until(member, rolePeriod, func() bool { return m.Manager() && !m.Locked() })
		if manages && m.Loaded(member) == nil {
			work(member)
		}
		<-waiting
		loop.Sleep(ctx, 100*time.Millisecond) // until the next store is open
	}
}
