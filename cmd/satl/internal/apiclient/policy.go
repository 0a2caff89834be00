// SPDX-License-Identifier: BSD-2-Clause

package apiclient

import (
	"context"

	"github.com/docker/docker/client"

	"satld/internal/model/policy"
)

// ClusterLevel returns the level of the policy that the cluster gives its services.
func ClusterLevel(ctx context.Context, docker client.SwarmAPIClient) policy.Level {
	cluster, err := docker.SwarmInspect(ctx)
	if err != nil { // there may be none yet, and the next request reports any other error
		return policy.Specification
	}
	return policy.Of(cluster.Spec.Labels).Level
}
