// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"satld/internal/host/oom"
	"satld/jail/cgroup"
)

// systemOOMFile has the number of all processes that were killed for memory, in the format of a cgroup's file.
const systemOOMFile = "/proc/vmstat"

func (m *Manager) countOOMKills(ids []string) map[string]oom.Kills {
	total := cgroup.OOMKills(systemOOMFile)
	if int64(total) == m.oomTotal.Swap(int64(total)) {
		return nil
	}
	kills := make(map[string]oom.Kills)
	for _, id := range ids {
		if init, made, err := m.dir.ReadInit(id); err == nil && made && init.OOMFile != "" { // Wait reports a damaged record
			kills[id] = cgroup.Kills(init.OOMFile)
		}
	}
	return kills
}
