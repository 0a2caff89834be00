// SPDX-License-Identifier: BSD-2-Clause

package deployment

import (
	"maps"
	"slices"

	composetypes "github.com/docker/cli/cli/compose/types"
	"github.com/docker/docker/api/types/swarm"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/deploy"
	"satld/internal/model/facts"
	"satld/internal/model/policy"
)

// addPreset gives a service of a file a preset, unless name is empty or the service names its own.
func addPreset(s *composetypes.ServiceConfig, name string) {
	if name == "" {
		return
	}
	labels := composetypes.Labels{policy.Label: name}
	maps.Copy(labels, s.Deploy.Labels)
	s.Deploy.Labels = labels
}

// KeepChoices keeps what `up --preset` has given to deployed services, for the commands that have no such flag.
func KeepChoices(p *compose.Project, deployed []swarm.Service) {
	for _, old := range deployed {
		i := slices.IndexFunc(p.Stack.Services, func(s composetypes.ServiceConfig) bool { return s.Name == deploy.Key(old.Spec) })
		if i >= 0 && !facts.Unset(old.Spec.Labels).Has(policy.Preset) {
			addPreset(&p.Stack.Services[i], old.Spec.Labels[policy.Label])
		}
	}
}
