// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"
	"fmt"
	"slices"

	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/internal/model/facts"
)

// keepRestarts leaves a deployed service that is always restarted as it is, if its file has no key restart. So an
// unchanged file replaces no task of an earlier release, except in a service that only fails because it cannot complete.
func (d Daemon) keepRestarts(ctx context.Context, s *Service) error {
	if !facts.OfRequest(&s.declared).MayComplete || s.Before == nil || s.Before.Spec.TaskTemplate.RestartPolicy != nil {
		return nil
	}
	loops, err := d.keepsCompleting(ctx, s)
	if err != nil {
		return fmt.Errorf("read the status of service %s: %w", s.Name, err)
	}
	if loops {
		d.warn("service %s keeps exiting with 0, which now counts as its completion: to have it restarted, set restart: always", s.Name)
	} else {
		s.declared.TaskTemplate.RestartPolicy = nil
	}
	return nil
}

// keepsCompleting reports whether a service is down because its tasks exit with 0 again and again.
func (d Daemon) keepsCompleting(ctx context.Context, s *Service) (bool, error) {
	tasks, err := d.TaskList(ctx, swarm.TaskListOptions{Filters: filters.NewArgs(filters.Arg("service", s.ID))})
	if err != nil {
		return false, err
	}
	brief := slices.DeleteFunc(tasks, func(t swarm.Task) bool {
		return t.Status.State != swarm.TaskStateComplete || t.Status.Timestamp.Sub(t.CreatedAt) > facts.BriefRun
	})
	if len(brief) < 2 {
		return false, nil
	}
	now, err := d.diagnose(ctx, s)
	return now.State == satl.Down && now.Problem != nil && now.Problem.Kind == satl.Exits, err
}
