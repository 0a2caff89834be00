// SPDX-License-Identifier: BSD-2-Clause

package apiclient

import (
	"context"

	"satld/internal/model/policy"

	"github.com/docker/docker/client"
)

// ClusterHasPreset reports whether the cluster gives its services a preset.
func ClusterHasPreset(ctx context.Context, docker client.SwarmAPIClient) bool {
	cluster, err := docker.SwarmInspect(ctx) // there may be none yet, and the next request reports any other error
	return err == nil && policy.Of(cluster.Spec.Labels).Level == policy.Full
}
