// SPDX-License-Identifier: BSD-2-Clause

package progress

import (
	"fmt"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
)

// Step returns what a pending service waits for, or nil if that is not known. The daemon knows all but the monitor
// time of tasks that no rollout watches, which is a rule of the deploy: see proven.
func (s *Service) Step() *satl.Step {
	if !s.Pending() || s.Seen.Diagnosis == nil {
		return nil
	}
	running := runningOf(s.Seen.Tasks)
	if !s.Steady || len(running) == 0 {
		return s.Seen.Diagnosis.Step
	}
	last := slices.MaxFunc(running, func(a, b *api.Task) int { return entered(a).Compare(entered(b)) })
	since := s.Seen.Now.Add(-max(s.Seen.Now.Sub(entered(last)), s.Seen.SteadyFor))
	step := &satl.Step{Kind: satl.StepWatch, Tasks: len(running), Since: since, Until: since.Add(s.Seen.monitor(running))}
	if len(running) == 1 && last.Slot > 0 {
		step.Task = fmt.Sprintf("%s.%d", s.Name, last.Slot)
	}
	return step
}
