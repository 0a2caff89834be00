// SPDX-License-Identifier: BSD-2-Clause

package converge

import (
	"context"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/cmd/satl/internal/apiclient"
	"satld/internal/model/progress"
)

// Status returns the diagnoses of services.
func Status(ctx context.Context, docker command.Cli, services []string) (satl.Status, error) {
	return apiclient.FetchStatus(ctx, docker, apiclient.StatusTimeout, services)
}

// Judge reads the tasks of a service, and renews its outcome.
func Judge(ctx context.Context, docker client.APIClient, s *progress.Service) error {
	return s.Judge(func(upToDate bool) ([]*api.Task, error) { return TasksOf(ctx, docker, s.Seen.Service.ID, upToDate) })
}

// TasksOf returns all tasks of a service, or those that have its current spec, as package progress reads them.
func TasksOf(ctx context.Context, docker client.APIClient, serviceID string, upToDate bool) ([]*api.Task, error) {
	which := filters.NewArgs(filters.Arg("service", serviceID))
	if upToDate {
		which.Add(progress.UpToDateFilter, progress.UpToDateValue)
	}
	tasks, err := docker.TaskList(ctx, swarm.TaskListOptions{Filters: which})
	return progress.DecodeTasks(tasks...), err
}

// GiveUp is progress.GiveUp. It reads the other services that are needed only when they decide.
func GiveUp(ctx context.Context, docker command.Cli, services []*progress.Service) (bool, error) {
	var needed []satl.Diagnosis
	for _, s := range progress.Hopeless(services, nil) {
		for _, name := range s.Seen.Diagnosis.Needs {
			if slices.ContainsFunc(services, func(o *progress.Service) bool { return o.Name == name }) {
				continue
			}
			status, err := Status(ctx, docker, []string{name})
			if err != nil && !errdefs.IsNotFound(err) {
				return false, err
			}
			needed = append(needed, status.Services...)
		}
	}
	return progress.GiveUp(services, needed), nil
}
