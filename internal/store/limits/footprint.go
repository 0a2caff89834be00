// SPDX-License-Identifier: BSD-2-Clause

package limits

import (
	"slices"
	"sync"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/orchestrator"
)

// footprint has the sizes that follow from a service alone.
type footprint struct {
	stored             int64 // of the service, with room for a previous spec, so that scaling down never adds to it
	task, previousTask int64 // without networks and the cluster's log driver
}

func footprintOf(s *api.Service) footprint {
	spec := Size(&s.Spec)
	f := footprint{stored: indexed + spec + max(spec, Size(s.PreviousSpec)), task: taskSize(&s.Spec)}
	if s.PreviousSpec != nil {
		f.previousTask = taskSize(s.PreviousSpec)
	}
	return f
}

// taskSize returns the size of a task. It has a copy of the spec and of the published ports, and
// on its node what its templates produce.
func taskSize(spec *api.ServiceSpec) int64 {
	size := taskState + Stored(orchestrator.NewTask(nil, &api.Service{Spec: *spec}, 0, ""))
	size += min(serviceTemplatesSize(spec), Templates.Bytes) // older versions took any template
	for _, n := range slices.Concat(spec.Task.Networks, spec.Networks) {
		size += Size(n)
	}
	if publishes(spec) {
		size += Size(spec.Endpoint)
	}
	return size
}

func publishes(spec *api.ServiceSpec) bool {
	return spec.Endpoint != nil && len(spec.Endpoint.Ports) > 0
}

// lastFootprints has those of the last check, by the store's own object, which never changes.
var lastFootprints struct {
	sync.Mutex
	of map[*api.Service]footprint
}

// footprints returns those of services that are never modified. It measures only the ones that the
// last call did not have.
func footprints(services []*api.Service) map[*api.Service]footprint {
	lastFootprints.Lock()
	defer lastFootprints.Unlock()
	all := make(map[*api.Service]footprint, len(services))
	for _, s := range services {
		f, known := lastFootprints.of[s]
		if !known {
			f = footprintOf(s)
		}
		all[s] = f
	}
	lastFootprints.of = all
	return all
}
