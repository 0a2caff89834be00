// SPDX-License-Identifier: BSD-2-Clause

package deployment

import (
	"context"
	"fmt"
	"slices"
	"time"

	composetypes "github.com/docker/cli/cli/compose/types"

	"satld/api/satl"
	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/deploy"
	"satld/internal/model/progress"
)

// With a leader before satld 0.6.0, the client carries out a deploy itself.

// writeStages writes the services stage by stage. complete is false if a stage's precondition has failed.
func (w *deployWatch) writeStages(ctx context.Context) (complete bool, _ error) {
	stages, together := w.Stages, w.Stages == nil
	if together {
		stages = make([]compose.Stage, 1)
	}
	for _, stage := range stages {
		first := func(s *watched) bool { return slices.Contains(stage.After, s.planned.Key()) }
		if len(stage.After) > 0 {
			w.await(ctx, func(s *watched) bool { return first(s) && s.Pending() })
		}
		if w.lost() || slices.ContainsFunc(w.services, func(s *watched) bool { return first(s) && !s.Result.Succeeded() }) {
			return false, nil
		}
		var step []*deploy.Service
		for _, s := range w.services {
			if together || slices.ContainsFunc(stage.Services, func(c composetypes.ServiceConfig) bool { return c.Name == s.planned.Key() }) {
				s.written, s.Outcome = time.Now(), progress.Outcome{Result: satl.ResultPending}
				step = append(step, s.planned)
			}
		}
		if err := w.plan.WriteStep(ctx, step); err != nil {
			return false, err
		}
	}
	return true, nil
}

// lost reports whether the client must give up an atomic deploy, so that it spreads no further.
func (w *deployWatch) lost() bool {
	return w.Flags.Atomic && !w.led() && slices.ContainsFunc(w.services, func(s *watched) bool { return s.Result == satl.ResultFailed })
}

// rollBackStack returns the stack to its last completed release, after an atomic deploy has failed for a cause.
func (w *deployWatch) rollBackStack(ctx context.Context, cause error) error {
	deployed, err := w.conclude(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("%w\nnothing was rolled back: %w", cause, err)
	case deployed.Deploy == "":
		return cause // it has failed at its first write
	case deployed.Release == 0:
		return fmt.Errorf("%w\nnothing was rolled back: the stack has no current release from this deploy", cause)
	}
	return w.undo(cause, func(back StackRollback) error { return back.Run(ctx, satl.RollbackStack{After: deployed.Deploy}) })
}
