// SPDX-License-Identifier: BSD-2-Clause

package deployment

import (
	"maps"

	composetypes "github.com/docker/cli/cli/compose/types"

	"satld/internal/model/policy"
)

// AddPreset gives a service of a file a preset, unless name is empty or the service names its own.
func AddPreset(s *composetypes.ServiceConfig, name string) {
	if name == "" {
		return
	}
	labels := composetypes.Labels{policy.Label: name}
	maps.Copy(labels, s.Deploy.Labels)
	s.Deploy.Labels = labels
}
