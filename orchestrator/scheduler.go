// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"context"

	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/orchestrator/internal/placement"
)

// RunScheduler assigns tasks to nodes until ctx is done.
func RunScheduler(ctx context.Context, s *store.MemoryStore) error {
	placement.Run(ctx, s)
	return nil
}
