// SPDX-License-Identifier: BSD-2-Clause

package cgroup

import (
	"cmp"
	"math"
	"path/filepath"
	"slices"

	"github.com/docker/docker/api/types/container"

	"satld/internal/model/resources"
)

// FreeAbove returns how many more bytes of memory the limits of a container's parent cgroups allow, or math.MaxUint64
// if they have none. Cached files count as free.
func FreeAbove(groups []Group) (uint64, error) {
	i := slices.IndexFunc(groups, func(g Group) bool { return g.Has("memory") })
	limitFile, usageFile := "memory.limit_in_bytes", "memory.usage_in_bytes"
	if i < 0 {
		i, limitFile, usageFile = slices.IndexFunc(groups, Group.V2), "memory.max", "memory.current"
	}
	var free uint64 = math.MaxUint64
	if i < 0 {
		return free, nil
	}
	var err error
	// Above the mount point of the hierarchy, no directory has these files.
	for dir := filepath.Dir(groups[i].Dir); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		r := reader{dir: dir}
		if limit := r.number(limitFile); limit > 0 {
			used := resources.HeldMemory(container.MemoryStats{Usage: r.number(usageFile), Stats: r.table("memory.stat")})
			free = min(free, limit-min(limit, used))
		}
		err = cmp.Or(err, r.err)
	}
	return free, err
}
