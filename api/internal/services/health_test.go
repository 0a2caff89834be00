// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"strings"
	"testing"

	"satld/executor"
	"satld/internal/model/condition"
)

func TestOperatorsOrderComesBeforeHealth(t *testing.T) {
	for _, c := range []struct {
		condition condition.Condition
		want      string
	}{
		{condition.Condition{Health: condition.Failing}, "unhealthy"},
		{condition.Condition{Health: condition.Failing, Holds: condition.TaskUnready}, "task set so by an operator"},
		{condition.Condition{Health: condition.Failing, Holds: condition.NodeUnready}, "node set so by an operator"},
		{condition.Condition{Health: condition.Failing, Holds: condition.TaskUnready, Stop: condition.Draining}, "stopping"},
	} {
		row := localHealth(executor.Snapshot{Condition: c.condition, NotServing: c.condition.Why("unhealthy")})
		if !strings.Contains(row.Why, c.want) {
			t.Errorf("%+v: reason %q, want %q", c.condition, row.Why, c.want)
		}
	}
}
