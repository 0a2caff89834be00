// SPDX-License-Identifier: BSD-2-Clause

package deployment

import (
	"cmp"
	"strings"

	composetypes "github.com/docker/cli/cli/compose/types"

	"satld/cmd/satl/compose"
	"satld/internal/model/facts"
	"satld/internal/model/refusal"
)

// checkProject returns an error if a service has no image, would lose the protection of a network, or cannot complete although others wait for that.
func checkProject(p *compose.Project) error {
	for _, s := range p.Stack.Services {
		if p.AwaitsCompletion(s.Name) && !canComplete(s.Deploy) {
			return refusal.Refusal{Service: s.Name}.Errorf("others wait until it has completed, so it cannot be global, always restart, or have a failure_action other than continue")
		}
	}
	return cmp.Or(p.CheckImages(), p.CheckNetworks())
}

func isJob(d composetypes.DeployConfig) bool { return strings.HasSuffix(d.Mode, "-job") }

// canComplete reports whether a service that others wait for can end.
func canComplete(d composetypes.DeployConfig) bool {
	return isJob(d) || facts.IsMigration(d.Labels)
}
