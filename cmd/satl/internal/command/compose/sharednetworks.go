// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/client"

	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/output"
)

// spareSharedNetworks hides from the rest of the command those networks of a project that others still use, and reports
// whether there are any. Docker Compose leaves them too. The project must have no services left.
func spareSharedNetworks(ctx context.Context, docker command.Cli, project string) (spared bool, _ error) {
	api := docker.Client()
	own, err := api.NetworkList(ctx, network.ListOptions{Filters: deploy.Filter(project)})
	if err != nil {
		return false, err
	}
	var inUse []string
	for _, n := range own {
		users, err := networkUsers(ctx, api, n.ID)
		if err != nil {
			return false, fmt.Errorf("find what uses network %s: %w", n.Name, err)
		}
		if len(users) > 0 {
			inUse = append(inUse, n.ID)
			output.PrintLine(docker.Out(), "Keeping network %s, which is still used by %s", n.Name, strings.Join(users, ", "))
		}
	}
	if len(inUse) == 0 {
		return false, nil
	}
	return true, docker.Apply(command.WithAPIClient(withoutNetworks{api, inUse}))
}

// networkUsers returns the names of the services in a network, and of this node's running containers that are no tasks.
func networkUsers(ctx context.Context, api client.APIClient, id string) ([]string, error) {
	n, err := api.NetworkInspect(ctx, id, network.InspectOptions{Verbose: true})
	if err != nil {
		return nil, err
	}
	plain, err := api.ContainerList(ctx, container.ListOptions{Filters: filters.NewArgs(filters.Arg("is-task", "false"))})
	if err != nil {
		return nil, err
	}
	users := slices.Sorted(maps.Keys(n.Services))
	for _, c := range plain {
		if endpoint, attached := n.Containers[c.ID]; attached {
			users = append(users, endpoint.Name)
		}
	}
	return users, nil
}

// withoutNetworks is a client that does not list some networks.
type withoutNetworks struct {
	client.APIClient
	ids []string
}

// NetworkList implements client.NetworkAPIClient.
func (c withoutNetworks) NetworkList(ctx context.Context, options network.ListOptions) ([]network.Summary, error) {
	all, err := c.APIClient.NetworkList(ctx, options)
	return slices.DeleteFunc(all, func(n network.Summary) bool { return slices.Contains(c.ids, n.ID) }), err
}
