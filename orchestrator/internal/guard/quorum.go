// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"fmt"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/task"
	"satld/orchestrator/internal/view"
)

// isBound reports whether the stop of a task needs a majority of the other members.
//
// For example, five members need three. If all serve, a plan may stop one, and the next plan another. If two
// are down, the other three stay, also after a drain's deadline. The two that are down can be replaced at any time.
func isBound(s *snapshot.Snapshot, t *snapshot.Task) bool {
	if s.Quorum().Needed == 0 || !t.Live || t.StandsIn() {
		return false
	}
	if t.Node == nil || view.IsDown(t.Node) {
		return false
	}
	statusIsStale := t.AwaitsReport() || t.DesiredState == api.TaskStateRunning && t.MayHaveStarted()
	if !t.Serves() && !mayOnlyBeBusy(s, t) && !statusIsStale {
		return false
	}
	if t.Slot.Live.Any(func(o *snapshot.Task) bool { return o != t && o.Role >= snapshot.OnTrial }) {
		return false // the user has chosen start-first
	}
	switch { // what the operator has asked for
	case t.Slot.Surplus, t.Has(cause.VolumeLost):
		return false
	case t.Has(cause.Drain) && view.DrainLimit(t.Node) == 0:
		return false
	}
	return !t.Has(cause.Update) || !replacesAllAtOnce(s, t)
}

// mayOnlyBeBusy reports whether a withdrawn member passes its probe late, or its late probe may still be waiting.
func mayOnlyBeBusy(s *snapshot.Snapshot, t *snapshot.Task) bool {
	c := condition.Of(t.Task)
	inDoubt := c.Stalled && s.Now.Sub(task.Since(t.Task)) < condition.Patience
	return t.Reported == snapshot.Withdrawn && (inDoubt || c.Overload != condition.NoOverload)
}

// awaitedMembers names the members that do not serve, for people. It returns "" if a majority serves without t.
func awaitedMembers(q snapshot.Quorum, t *snapshot.Task) string {
	const mostNamed = 5
	if len(q.Serving.Without(t)) >= q.Needed {
		return ""
	}
	var names []string
	for _, sl := range q.Missing {
		if sl != t.Slot {
			names = append(names, task.Name(sl.Last().Task))
		}
	}
	switch {
	case len(names) == 0:
		return "the new replicas"
	case len(names) > mostNamed:
		return fmt.Sprintf("%s and %d more", strings.Join(names[:mostNamed], ", "), len(names)-mostNamed)
	}
	return strings.Join(names, ", ")
}
