// SPDX-License-Identifier: BSD-2-Clause

package swarmspec

import (
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/facts"
	"satld/internal/model/traits"
)

// ResolvesToReplica reports whether a service's name has the address of its one replica in place of the virtual IP.
//
// A virtual IP hides the addresses of clients, and gives the server a second address. Both break databases that
// replicate between services. A single replica with data can do without: it has no other task to balance or to
// overlap with, and a client that has resolved it once follows its address to the next task.
func ResolvesToReplica(spec *api.ServiceSpec) bool {
	if !facts.Filled(spec.Annotations.Labels).Has(facts.NameVIP) {
		return false // the user has chosen what the name resolves to
	}
	d := traits.OfService(spec)
	if d.Members {
		return false // once it is scaled up, no other member answers at the address of the first
	}
	_, hasData := d.Written()
	return hasData && d.Single && d.Order == traits.StopFirst && !d.Lifetime.IsJob()
}
