// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
)

func TestNoteOfAvoidedNodes(t *testing.T) {
	avoided := condition.Condition{App: condition.App{Unhealthy: "status file: x"}}
	for _, c := range []struct {
		name   string
		second condition.Condition
		want   string
	}{
		{"another node serves", condition.Condition{}, "prefers other nodes to n1,"},
		{"all nodes are unhealthy", avoided, "all of these get traffic"},
		{"the other task fails", condition.Condition{Health: condition.Failing}, "all of these get traffic"},
	} {
		w := newWorld()
		avoided.Put(&w.task(api.TaskStateRunning, 8000, 7000).Status)
		w.second()
		w.Tasks[1].NodeID = "n2"
		c.second.Put(&w.Tasks[1].Status)
		if notes := Of(w.Input).Notes; len(notes) != 1 || !strings.Contains(notes[0].Text, c.want) {
			t.Errorf("%s: notes %+v, want one with %q", c.name, notes, c.want)
		}
	}
}
