// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/healthcheck"
	"satld/internal/condition"
	"satld/internal/fault"
)

// unhealthyApp returns the problem of a task whose status file makes its application unhealthy.
func unhealthyApp(t *api.Task) *satl.Problem {
	return &satl.Problem{
		Kind:   satl.AppUnhealthy,
		Cause:  fault.Line("the application's status file is not healthy: " + condition.Of(t).App.FileProblem),
		Advice: "See the task's logs. Traffic avoids its node only for services with the label " + healthcheck.LabelAppHealth + "=true.",
	}
}

// appNotes returns a note if traffic avoids a task because its application is unhealthy.
func (in Input) appNotes(slots []slot) []satl.Note {
	for _, s := range slots {
		app := condition.Of(s.task).App
		if !app.Avoided() {
			continue
		}
		text := fmt.Sprintf("traffic prefers other nodes to %s, where the application is unhealthy: %s", in.Host(s.task.NodeID), app.Unhealthy)
		return []satl.Note{{Kind: satl.NodeAvoided, Text: fault.Line(text), Advice: "Run `satl apps` on that node."}}
	}
	return nil
}
