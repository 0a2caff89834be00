// SPDX-License-Identifier: BSD-2-Clause

package apps

import (
	"time"

	"satld/internal/model/condition"
)

// firstWrite is how long a new container may take to say in its status file that it is healthy.
// Until then the application is unhealthy, but that is no problem of its service.
const firstWrite = time.Minute

// effects returns what the verdicts mean for the running tasks, by container ID. wasHealthy has the containers whose
// status files have been healthy before; effects returns that set after this pass too.
func effects(all []Container, pass *verdicts, wasHealthy map[string]bool) (byID map[string]condition.App, healthy map[string]bool) {
	byID, healthy = make(map[string]condition.App), make(map[string]bool)
	for _, c := range all {
		if c.Slot == "" || !c.Running {
			continue
		}
		var app condition.App
		if c.Labels[LabelFile] != "" {
			healthy[c.ID] = wasHealthy[c.ID] || c.FileProblem == ""
		}
		if healthy[c.ID] || pass.at.Sub(c.Started) >= firstWrite {
			app.FileProblem = c.FileProblem
		}
		if c.FollowsApp {
			app.Unhealthy = pass.firstUnhealthy(names(c.Labels))
		}
		if app != (condition.App{}) {
			byID[c.ID] = app
		}
	}
	return byID, healthy
}

// firstUnhealthy returns the rule by which one of some applications is unhealthy, or "".
func (v *verdicts) firstUnhealthy(apps []string) string {
	for _, name := range apps {
		if verdict := v.all[name]; !verdict.Healthy {
			return verdict.Rule
		}
	}
	return ""
}
