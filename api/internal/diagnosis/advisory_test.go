// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/advisory"
	"satld/internal/model/condition"
)

func TestHealthLabel(t *testing.T) {
	const refused = "nothing listens at the health URL of its image (port 80)"
	noneOpen := &condition.Ports{Since: now, Closed: []condition.ClosedPort{to80}}
	for name, c := range map[string]struct {
		state advisory.State
		ports *condition.Ports
		after time.Duration
		want  string
	}{
		"it answers":       {advisory.State{Finding: advisory.Answers, Passed: true}, nil, time.Hour, "healthy: all tasks serve"},
		"just adopted":     {advisory.State{Finding: advisory.Untried}, nil, time.Hour, "healthy: all tasks serve"},
		"a slow start":     {advisory.State{Finding: advisory.Refused}, nil, 4 * time.Minute, "healthy: all tasks serve; " + refused},
		"it never starts":  {advisory.State{Finding: advisory.Refused}, nil, 10 * time.Minute, "degraded: " + refused},
		"a brief restart":  {advisory.State{Finding: advisory.Refused, Passed: true}, nil, 0, "healthy: all tasks serve; " + refused},
		"it is gone":       {advisory.State{Finding: advisory.Refused, Passed: true, Lasting: true}, nil, 0, "degraded: " + refused},
		"its port moved":   {advisory.State{Finding: advisory.Refused, Passed: true, Lasting: true, Doubt: advisory.Unclear}, nil, time.Hour, "healthy: all tasks serve; " + refused},
		"a published port": {advisory.State{Finding: advisory.Refused}, noneOpen, time.Hour, "down: published port 8080 leads to 80, where nothing listens; " + refused},
		"a crash loop": {
			advisory.State{Finding: advisory.Restarts, Passed: true, Lasting: true}, noneOpen, 0,
			"down: its program keeps crashing inside the task: the health check of its image passes and fails by turns",
		},
	} {
		w := newWorld()
		w.Service.Spec.Task.GetContainer().Labels = map[string]string{"satl.health.inherit": "auto", "satl.health.start-limit": "5m"}
		c.state.Port, c.state.Since = 80, now
		condition.Condition{Unprobed: true, Advisory: c.state, Ports: c.ports}.Put(&w.task(api.TaskStateRunning, 3, 0).Status)
		d := w.after(c.after)
		got := fmt.Sprint(d.State, ": ", d.Summary)
		for _, n := range d.Notes {
			got += "; " + n.Text
		}
		if got != c.want {
			t.Errorf("%s:\ngot  %s\nwant %s", name, got, c.want)
		}
	}
}
