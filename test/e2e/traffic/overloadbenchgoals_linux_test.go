// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"fmt"
	"strings"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
)

// maxLoss is the target of every row, in percentage points.
const maxLoss = 10

func (row *overloadRow) percent(who contender) float64 { return row.runs[who].work.percent() }

// loss returns by how many points the project is behind the better of no probe and the plain probe.
func (row *overloadRow) loss() float64 {
	return max(row.percent(noProbe), row.percent(defaultProbe)) - row.percent(inCompose)
}

// overloadGoal names a further target of the project, and reports whether it is met.
type overloadGoal func(*overloadRow) (text string, met bool)

func reaches(percent float64) overloadGoal {
	return func(row *overloadRow) (string, bool) {
		return fmt.Sprintf("%.1f %%", percent), row.percent(inCompose) >= percent
	}
}

func matchesHAProxy(row *overloadRow) (string, bool) {
	return reaches(max(row.percent(noProbe), row.percent(behindHAProxy)) - 1)(row)
}

func completes(row *overloadRow) (string, bool) {
	return "completes", row.runs[inCompose].rollout == swarm.UpdateStateCompleted
}

func rollsBack(row *overloadRow) (string, bool) {
	return "rolls back", row.runs[inCompose].rollout == swarm.UpdateStateRollbackCompleted
}

// namesDeploy is for a release that may first fail after its rollout. The alarm of a rollback is about the deploy anyway.
func namesDeploy(row *overloadRow) (string, bool) {
	if text, met := rollsBack(row); met {
		return text, true
	}
	return "alarm names the deploy", row.runs[inCompose].deployNamed
}

func staysHealthy(row *overloadRow) (string, bool) {
	r := row.runs[inCompose]
	return "healthy, no kill", r.lastState == satl.Healthy && r.kills == 0
}

func reportsOutage(row *overloadRow) (string, bool) {
	r := row.runs[inCompose]
	recovered := r.status.Services[0].Serving > 0
	return "outage reported", r.downtime > 0 && (r.state() == satl.Down || recovered)
}

func blamesNode(row *overloadRow) (string, bool) {
	status := row.runs[inCompose].status
	return "status names the node", strings.Contains(status.Services[0].Summary, "node "+status.Node)
}
