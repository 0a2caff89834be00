// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"
	"slices"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/depends"
	"satld/internal/model/traits"
)

// repeatMigrations marks the migrations that depend on a new service, directly or not. After `down -v db`, their work is gone.
func (p *Plan) repeatMigrations(ctx context.Context) error {
	affected := map[string]bool{}
	for _, s := range p.Services { // in the start order
		usesNew := slices.ContainsFunc(s.After, func(d depends.Dependency) bool { return affected[d.Name] })
		affected[s.Name] = s.Before == nil || usesNew
		if s.Before == nil || !usesNew || traits.RequestLifetime(&s.declared) != traits.Migration {
			continue
		}
		tasks, err := p.daemon.liveTasks(ctx, s.Before)
		if err != nil {
			return err
		}
		s.repeated = !slices.ContainsFunc(tasks, unfinishedAttempt) // a forced update would interrupt it
	}
	return nil
}

func unfinishedAttempt(t swarm.Task) bool { return t.Status.State != swarm.TaskStateComplete }
