// SPDX-License-Identifier: BSD-2-Clause

package swarmspec

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/facts"
	"satld/internal/model/software"
)

// peerSoftware returns which containers resolve a service's name to its task in spite of its virtual IP. None
// do if the user has asked for that address, or if it balances several replicas.
func peerSoftware(spec *api.ServiceSpec) software.ID {
	c, replicated := spec.Task.GetContainer(), spec.GetReplicated()
	single := replicated != nil && replicated.Replicas <= 1
	if c == nil || !single || !facts.Filled(spec.Annotations.Labels).Has(facts.NameVIP) {
		return software.ID{}
	}
	return software.Of(c.Image, slices.Concat(c.Command, c.Args))
}
