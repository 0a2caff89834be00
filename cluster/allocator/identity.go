// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/traits"
	"satld/network"
)

// setIdentity records how far the address of a task must lead to that very task.
func setIdentity(service *network.Service, spec *api.ServiceSpec) {
	c := spec.Task.GetContainer()
	if c == nil {
		return
	}
	d := traits.Describe(traits.FromStore(spec), traits.Seen{})
	members := d.Members && !d.Single
	service.BySlot = members || strings.Contains(c.Hostname, ".Task.Slot")
	if members && service.Named {
		// Proxies have the virtual IP, so none depends on the addresses of ended tasks.
		service.Distinct = true
	}
}
