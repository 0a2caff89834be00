// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"strings"

	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/daemon/cluster/convert"
	"github.com/moby/swarmkit/v2/api"

	"satld/executor"
)

// storedSpec converts an admitted spec for the store, with the options of mounts that Docker's
// conversion drops.
func storedSpec(spec *swarm.ServiceSpec) (*api.ServiceSpec, error) {
	out, err := convert.ServiceSpecToGRPC(*spec)
	if err != nil {
		return nil, errInvalid("%v", err)
	}
	for i, m := range spec.TaskTemplate.ContainerSpec.Mounts {
		stored := &out.Task.GetContainer().Mounts[i]
		stored.Consistency = api.Mount_MountConsistency(api.Mount_MountConsistency_value[strings.ToUpper(string(m.Consistency))])
		b := m.BindOptions
		if b == nil || !b.CreateMountpoint && !b.ReadOnlyNonRecursive && !b.ReadOnlyForceRecursive {
			continue
		}
		if stored.BindOptions == nil {
			stored.BindOptions = &api.Mount_BindOptions{}
		}
		stored.BindOptions.CreateMountpoint = b.CreateMountpoint
		stored.BindOptions.ReadOnlyNonRecursive = b.ReadOnlyNonRecursive
		stored.BindOptions.ReadOnlyForceRecursive = b.ReadOnlyForceRecursive
	}
	return &out, nil
}

// showConsistency adds the consistency of mounts to the result of Docker's conversion.
func showConsistency(shown *swarm.TaskSpec, stored *api.TaskSpec) {
	if c := stored.GetContainer(); c != nil && shown.ContainerSpec != nil {
		for i, m := range c.Mounts {
			shown.ContainerSpec.Mounts[i].Consistency = executor.MountConsistency(m)
		}
	}
}
