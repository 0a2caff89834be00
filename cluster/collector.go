// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"math"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"satld/internal/store/limits"
)

// relaxedHeap is the memory up to which the garbage collector keeps its usual pace. It leaves
// room for a full store, whose indexes and garbage take several times its size.
func relaxedHeap() int64 { return max(1<<30, 4*limits.Workload().Bytes) }

// paceCollector keeps the garbage of a large heap to a third of what is in use, until ctx is done.
// By default the heap doubles between collections, and with a fixed limit a process that needs
// more would collect without pause. GOMEMLIMIT takes precedence.
func paceCollector(ctx context.Context) error {
	if os.Getenv("GOMEMLIMIT") != "" {
		return nil
	}
	debug.SetMemoryLimit(relaxedHeap())
	defer debug.SetMemoryLimit(math.MaxInt64)
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	for limit := relaxedHeap(); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		metrics.Read(live)
		if next := max(relaxedHeap(), int64(live[0].Value.Uint64())*4/3); next != limit {
			limit = next
			debug.SetMemoryLimit(limit) // stops the world
		}
	}
}
