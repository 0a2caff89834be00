// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"maps"

	composetypes "github.com/docker/cli/cli/compose/types"
	"github.com/docker/docker/client"

	"satld/internal/model/preset"
)

// addPreset gives a service of a file a preset, unless name is empty or the service names its own.
func addPreset(s *composetypes.ServiceConfig, name string) {
	if name == "" {
		return
	}
	labels := composetypes.Labels{preset.Label: name}
	maps.Copy(labels, s.Deploy.Labels)
	s.Deploy.Labels = labels
}

func clusterHasPreset(ctx context.Context, docker client.SwarmAPIClient) bool {
	cluster, err := docker.SwarmInspect(ctx) // there may be none yet, and the next request reports any other error
	return err == nil && preset.In(cluster.Spec.Labels)
}
