// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/facts"
	"satld/internal/model/progress"
)

// hasExited reports whether a deployed service has exited with 0, so that `up` starts it again as Docker Compose does.
// Its spec cannot tell whether it has work to do: its database may be new, or a mounted script may have changed.
func (p *Plan) hasExited(ctx context.Context, s *Service) (bool, error) {
	before := facts.OfRequest(&s.Before.Spec)
	mayExit := s.Before.JobStatus == nil && progress.RestartCondition(*s.Before) != swarm.RestartPolicyConditionAny
	settled := before.MayComplete && !facts.OfRequest(&s.declared).MayComplete // the file now says that it was meant to end
	if !p.compose || !mayExit || before.Stopped || settled {
		return false, nil
	}
	all, err := p.daemon.TaskList(ctx, swarm.TaskListOptions{Filters: filters.NewArgs(filters.Arg("service", s.ID))})
	if err != nil {
		return false, fmt.Errorf("list the tasks of service %s: %w", s.Name, err)
	}
	tasks, desired := progress.SlotsOf(*s.Before, all)
	if !before.MayComplete { // a run that goes on in other replicas must not be interrupted
		return progress.Completed(tasks, desired), nil
	}
	bySlot := map[uint64][]*api.Task{}
	for _, t := range tasks {
		bySlot[t.Slot] = append(bySlot[t.Slot], t)
	}
	return slices.ContainsFunc(slices.Collect(maps.Values(bySlot)), func(slot []*api.Task) bool { return progress.Completed(slot, 1) }), nil
}
