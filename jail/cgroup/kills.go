// SPDX-License-Identifier: BSD-2-Clause

package cgroup

import (
	"path/filepath"

	"satld/internal/host/oom"
)

// limitSlack is how far the peak usage can stay below a limit that has caused a kill: the kernel kills only for
// requests of up to 8 pages, which have at most 64 KiB each.
const limitSlack = 8 * 64 << 10

// Kills is OOMKills with the cause.
func Kills(file string) oom.Kills {
	count := OOMKills(file)
	return oom.Kills{Count: count, NodeShort: count > 0 && stayedBelowLimit(filepath.Dir(file))}
}

// stayedBelowLimit reports whether it is certain that a cgroup has never run out of its own memory.
func stayedBelowLimit(dir string) bool {
	r := reader{dir: dir}
	if times, v2 := r.table("memory.events")["oom"]; v2 {
		return times == 0
	}
	for _, counter := range []string{"memory", "memory.memsw"} {
		limit := r.number(counter + ".limit_in_bytes")
		if limit > 0 && r.number(counter+".max_usage_in_bytes")+limitSlack >= limit {
			return false
		}
	}
	return r.err == nil
}
