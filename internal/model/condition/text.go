// SPDX-License-Identifier: BSD-2-Clause

package condition

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/reason"
)

// These texts of Status.Err never change: earlier releases send and store nothing else, and their
// leaders read them. Only this file parses them.
const (
	TextWithdrawn        = "withdrawn: " // why follows
	TextUnhealthy        = "unhealthy"   // why follows
	TextStandby          = TextWithdrawn + "canary, gets no traffic until it is promoted"
	TextStreak           = "the canary's last probe failed"
	TextExited           = "task: non-zero exit (" // the code and ")" follow
	TextOutOfMemory      = "killed: out of memory"
	TextMachineRestarted = "the machine restarted"
	TextGettingImage     = "still getting the image after "
	TextLimitsRefused    = "new limits not applied: "
	TextStartLimit       = "starting: the HEALTHCHECK of its image may take up to "

	textPaused      = TextWithdrawn + "paused"
	textTaskUnready = TextWithdrawn + "not ready (task set so by an operator)"
	textNodeUnready = TextWithdrawn + "not ready (node set so by an operator)"
	textReplaceable = "; waiting to be replaced"
	textOutage      = "not counted: "
)

// Why returns why a task that has a process gets no traffic, or "". failure is why it is unhealthy.
func (c Condition) Why(failure string) string {
	switch {
	case c.Stop != Live:
		return strings.TrimSuffix("stopping: "+failure, ": ")
	case c.Holds&Stopped != 0:
		return reason.ContainerStopped.String()
	case c.Holds&Paused != 0:
		return textPaused
	case !c.Passed():
		return "starting"
	case c.Health == Replaceable:
		return c.Explain(TextWithdrawn + failure + textReplaceable)
	case c.Unhealthy():
		return c.Explain(TextWithdrawn + failure)
	case c.Holds&TaskUnready != 0:
		return textTaskUnready
	case c.Holds&NodeUnready != 0:
		return textNodeUnready
	case c.Holds&Canary != 0:
		return TextStandby
	}
	return ""
}

// Overruled returns the operator's order or pause that keeps traffic from an unhealthy task, or "". Why names the failure
// instead, although neither a recovery nor failing open would bring the task traffic.
func (c Condition) Overruled() string {
	if !c.Unhealthy() || c.Stop != Live {
		return ""
	}
	return Condition{Holds: c.Holds &^ Canary}.Why("")
}

// Explain adds the outage, if there is one, to a text, which may be empty.
func (c Condition) Explain(text string) string {
	if !c.Excused() {
		return text
	}
	return strings.TrimPrefix(text+"; "+textOutage+c.Outage.Why(), "; ")
}

// Why describes the outage.
func (o Outage) Why() string {
	if o.Over {
		return fmt.Sprintf("requires %s, which has only just come back", o.Service)
	}
	return fmt.Sprintf("requires %s, which has no serving task", o.Service)
}

// These are anchored, because a probe's output in the middle of a text may imitate them.
var (
	outageText = regexp.MustCompile(`(?:^|; )` + textOutage + `requires (\S+), which has (?:no serving task|(only just come back))(?:; ` + TextStreak + `)?$`)
	memoryText = regexp.MustCompile(`^` + regexp.QuoteMeta(TextExited) + `\d+\): ` + TextOutOfMemory)
)

// fromText returns the condition of a status that an earlier release has written.
func fromText(s *api.TaskStatus) (c Condition) {
	if s.State != api.TaskStateRunning && s.State != api.TaskStateCompleted && s.Message != "started" {
		c.Health = Pending
	}
	if s.State > api.TaskStateRunning {
		c.Stop = Ended
	}
	begins := func(text string) bool { return strings.HasPrefix(s.Err, text) }
	switch {
	case s.Message == "task rejected by constraint enforcer":
		c.Cause = Evicted
	case s.Err == "":
		return c
	case begins(TextWithdrawn+TextUnhealthy) && strings.Contains(s.Err, textReplaceable):
		c.Health = Replaceable
	case begins(TextWithdrawn + TextUnhealthy):
		c.Health = Failing
	case begins(TextStandby):
		c.Holds = Canary
	case reason.ContainerStopped.In(s.Err): // an earlier leader has dropped the condition
		c.Holds = Paused | Stopped
	case begins(textPaused):
		c.Holds = Paused
	case begins(textNodeUnready):
		c.Holds = NodeUnready
	case begins(textTaskUnready):
		c.Holds = TaskUnready
	case begins(TextWithdrawn):
		c.Stop = Draining
	case begins(TextUnhealthy):
		c.Cause = Unhealthy
	case memoryText.MatchString(s.Err):
		c.Cause = OutOfMemory
	case strings.HasSuffix(s.Err, TextMachineRestarted):
		c.Cause = MachineRestarted
	case begins(TextExited):
		c.Cause = Exited
	case begins(TextGettingImage):
		c.Cause = GettingImage
	case begins(TextLimitsRefused):
		c.Cause = LimitsRefused
	case begins(TextStartLimit):
		c.StartLimit, _ = time.ParseDuration(strings.TrimPrefix(s.Err, TextStartLimit)) // or else 0
	}
	c.Streak = strings.HasSuffix(s.Err, TextStreak)
	if !strings.Contains(s.Err, textOutage) {
		return c
	}
	if m := outageText.FindStringSubmatch(s.Err); m != nil {
		c.Outage = Outage{Service: m[1], Over: m[2] != ""}
	}
	return c
}
