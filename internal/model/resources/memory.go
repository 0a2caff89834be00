// SPDX-License-Identifier: BSD-2-Clause

package resources

import (
	"cmp"

	"github.com/docker/docker/api/types/container"
)

// HeldMemory returns the bytes in use without cached files, which the kernel frees when memory is short.
func HeldMemory(m container.MemoryStats) uint64 {
	// The first names are those of cgroup v1.
	cached := cmp.Or(m.Stats["total_inactive_file"], m.Stats["inactive_file"]) + cmp.Or(m.Stats["total_active_file"], m.Stats["active_file"])
	return m.Usage - min(m.Usage, cached)
}
