// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"fmt"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/allocator"
	"satld/cluster/internal/volumestate"
	"satld/internal/model/volumeapi"
	"satld/internal/store/storepeek"
)

// readNeededVolumes answers Node.NeededVolumes for a node.
func readNeededVolumes(s *store.MemoryStore, nodeID string) (map[string]string, error) {
	needed, err := allocator.NeededVolumes(s, nodeID)
	if err != nil {
		return nil, err
	}
	var state volumestate.State
	var sources []string
	s.View(func(tx store.ReadTx) {
		state, err = volumestate.Read(tx)
		sources = idleSources(tx)
	})
	if err != nil {
		return nil, fmt.Errorf("read the locations of volumes: %w", err)
	}
	for name, locations := range state.Locations {
		onNode := slices.ContainsFunc(locations, func(l volumestate.Location) bool { return l.NodeID == nodeID })
		if !onNode || needed[name] != "" {
			continue
		}
		if slices.ContainsFunc(sources, func(source string) bool { return volumeapi.SourceMatches(source, name) }) {
			needed[name] = ""
		}
	}
	return needed, nil
}

// idleSources returns the sources of the volumes of services that have no task to run, as after `satl compose stop`.
// In Docker Compose, their stopped containers would hold these volumes.
func idleSources(tx store.ReadTx) (sources []string) {
	busy := map[string]bool{}
	for t := range storepeek.EachTask(tx) {
		if t.DesiredState <= api.TaskStateCompleted && t.Status.State <= api.TaskStateRunning {
			busy[t.ServiceID] = true
		}
	}
	for s := range storepeek.EachService(tx) {
		container := s.Spec.Task.GetContainer()
		if busy[s.ID] || container == nil {
			continue
		}
		for _, m := range container.Mounts {
			if m.Type == api.MountTypeVolume {
				sources = append(sources, volumeapi.ForService(m.Source, s.Spec.Annotations.Name))
			}
		}
	}
	return sources
}
