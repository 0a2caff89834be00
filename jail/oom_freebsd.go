// SPDX-License-Identifier: BSD-2-Clause

package jail

import "satld/internal/host/oom"

func (m *Manager) countOOMKills(ids []string) map[string]oom.Kills {
	log, err := oom.ReadJailLog()
	if err != nil {
		m.log.Debug("cannot count kills for memory", "err", err)
		return nil
	}
	kills := make(map[string]oom.Kills)
	for _, id := range ids {
		kills[id] = log.Kills(m.JailName(id))
	}
	return kills
}
