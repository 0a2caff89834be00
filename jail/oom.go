// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"maps"

	"satld/internal/host/oom"
)

// MemoryKills returns how many processes the kernel has killed for memory in some containers that still run, by their
// IDs. It leaves out those without any, and may leave out all if none was killed since the last call.
// On FreeBSD it counts the kernel's messages, so a number can also fall.
func (m *Manager) MemoryKills(ids []string) map[string]oom.Kills {
	kills := m.countOOMKills(ids)
	maps.DeleteFunc(kills, func(id string, k oom.Kills) bool { return k.Count == 0 || m.dir.RequireRunning(id) != nil })
	return kills
}
