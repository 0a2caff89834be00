// SPDX-License-Identifier: BSD-2-Clause

package jail

import "context"

const (
	// spareFiles is how many descriptors a process may have left and still count as out of them. A request needs a few.
	spareFiles = 3
	// sandboxFiles is the highest limit that is ignored: a sandbox may allow itself no files.
	sandboxFiles = 4 * spareFiles
)

// FileLimitReached returns the limit of open files that a process of a container has reached, or 0.
func (m *Manager) FileLimitReached(ctx context.Context, id string) uint64 {
	pids, _ := m.Pids(ctx, id) // none if it has ended
	for _, pid := range pids {
		if limit := reachedLimit(pid); limit > 0 {
			return limit
		}
	}
	return 0
}
