// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"fmt"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/taskstate"
)

// DelayText describes what delays a task that has not started, such as "restart
// delay, starts in 4s". It returns "" if no delay applies.
func DelayText(t *api.Task, now time.Time) string {
	if t.DesiredState >= api.TaskStateRunning {
		return ""
	}
	state := taskstate.Of(t)
	left := state.Restart.DueAt.Sub(now)
	if left <= 0 {
		if len(state.Awaits) > 0 {
			return "waits until healthy: " + strings.Join(state.Awaits, ", ")
		}
		return ""
	}
	then := "starts"
	if ended(t) {
		then = "next try"
	}
	what := "restart delay"
	if state.Restart.Used.InRow > 1 {
		what = fmt.Sprintf("back-off after %d failures in a row", state.Restart.Used.InRow)
	}
	return fmt.Sprintf("%s, %s in %v", what, then, (left + time.Second - 1).Truncate(time.Second))
}
