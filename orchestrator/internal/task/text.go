// SPDX-License-Identifier: BSD-2-Clause

package task

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/jobrun"
	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
)

// Name returns the name of a task for messages: "shop_db.1", or the service's name if that is global.
func Name(t *api.Task) string {
	if t.Slot == 0 {
		return t.ServiceAnnotations.Name
	}
	return fmt.Sprintf("%s.%d", t.ServiceAnnotations.Name, t.Slot)
}

// Describe returns why a task failed: its error, which includes the output of
// the last probe, and its exit code, unless that is 0.
func Describe(t *api.Task) string {
	text := cmp.Or(taskstate.Of(t).Rollout.FailureReason, jobrun.Interruption(t), strings.TrimSpace(t.Status.Err), t.Status.Message)
	code := exitCode(t)
	namesCode := strings.Contains(text, fmt.Sprintf("exit (%d)", code))
	if code != 0 && !namesCode {
		text += fmt.Sprintf(" (exit code %d)", code)
	}
	if t.Slot != 0 {
		return fmt.Sprintf("slot %d: %s", t.Slot, text)
	}
	return text
}

// exitCode returns the exit code of a task, or 0 if it has none.
func exitCode(t *api.Task) int32 {
	container := t.Status.GetContainer()
	if container == nil || !Ended(t) {
		return 0
	}
	return container.ExitCode
}

// Overdue describes a task that did not start within its limit.
func Overdue(t *api.Task, limit time.Duration) string {
	text := fmt.Sprintf("still %s after %s", strings.ToLower(t.Status.State.String()), ShortDuration(limit))
	if t.Status.State == api.TaskStateStarting && t.Status.Err == "" {
		return text + ": it has not passed its probes"
	}
	if condition.Of(t).Unconfirmed && t.Status.Err == "" {
		return text + ": it has not passed its probes again"
	}
	if detail := cmp.Or(t.Status.Err, t.Status.Message); detail != "" {
		text += ": " + detail
	}
	return text
}

// ShortDuration formats a duration without trailing zero units: 1m, not 1m0s.
func ShortDuration(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

// DescribeBudget describes a used-up restart budget: "3 attempts in 1m".
func DescribeBudget(p restart.Policy) string {
	text := fmt.Sprintf("%d attempts", p.Max)
	if p.Max == 1 {
		text = "1 attempt"
	}
	if p.Window > 0 {
		text += " in " + ShortDuration(p.Window)
	}
	return text
}
