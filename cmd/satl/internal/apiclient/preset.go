// SPDX-License-Identifier: BSD-2-Clause

package apiclient

import (
	"context"

	"github.com/docker/docker/client"

	"satld/internal/model/preset"
)

// ClusterHasPreset reports whether the cluster gives its services a preset.
func ClusterHasPreset(ctx context.Context, docker client.SwarmAPIClient) bool {
	cluster, err := docker.SwarmInspect(ctx) // there may be none yet, and the next request reports any other error
	return err == nil && preset.In(cluster.Spec.Labels)
}
