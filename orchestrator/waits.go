// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"fmt"
	"time"

	"github.com/moby/swarmkit/v2/api"
)

// DelayText describes what delays a task that has not started, such as "restart
// delay, starts in 4s". It returns "" if no delay applies.
func DelayText(t *api.Task, now time.Time) string {
	left := labelTime(t, LabelDue).Sub(now)
	switch {
	case t.DesiredState >= api.TaskStateRunning:
		return ""
	case left <= 0 && label(t, LabelAwaits) != "":
		return "waits until healthy: " + label(t, LabelAwaits)
	case left <= 0:
		return ""
	}
	then := "starts"
	if ended(t) {
		then = "next try"
	}
	what := "restart delay"
	if n := labelNumber(t, labelInRow); n > 1 {
		what = fmt.Sprintf("back-off after %d failures in a row", n)
	}
	return fmt.Sprintf("%s, %s in %v", what, then, (left + time.Second - 1).Truncate(time.Second))
}
