// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"strconv"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/restart"
	"satld/swarmspec"
)

// Labels that the orchestrator sets on tasks (Task.Annotations.Labels). They
// hold what must survive a change of leader and has no field of its own. Times
// are RFC 3339 with nanoseconds, in UTC.
const (
	// LabelCount is how many tasks of this slot were replaced because they
	// failed, since the spec changed. Absent means 0.
	LabelCount = restart.LabelCount
	// LabelTimes lists the times of those failures that lie within the policy's
	// window: Unix milliseconds, oldest first, separated by commas. It is
	// absent without a window.
	LabelTimes = restart.LabelTimes
	// labelInRow is how many failures in a row the back-off has counted in this slot.
	labelInRow = restart.LabelInRow
	// LabelDue is the earliest time at which a task in desired state READY may
	// start: the failure of its predecessor plus the restart delay.
	LabelDue = "satl.restart.due"
	// LabelFailing is set on the successor of a task that failed. It is when the series
	// of failures began that the slot has not recovered from: see FailingSince.
	LabelFailing = "satl.restart.failing-since"
	// LabelEnd is the reason why a task that ended gets no successor: "none" or
	// "complete" (see the restart policy).
	LabelEnd = "satl.restart.end"
	// LabelExhausted is set on the last task of a slot whose restart budget is
	// exhausted, and describes the budget: "3 attempts in 1m".
	LabelExhausted = "satl.restart.exhausted"
	// LabelRollout names the rollout that created a task or one of its
	// predecessors, by the rollout's start (UpdateStatus.StartedAt) and the
	// spec version that it leads to: "2006-01-02T15:04:05Z/42".
	LabelRollout = "satl.rollout"
	// LabelProven is the time at which a rollout's task, or a predecessor, was
	// proven: it had served for max(Monitor, Delay).
	LabelProven = "satl.rollout.proven"
	// LabelFailed names the rollout in which a task, or a predecessor, failed.
	LabelFailed = "satl.rollout.failed"
	// LabelReason is the reason why a task that has not ended counts as failed.
	LabelReason = "satl.rollout.reason"
	// LabelStopped is the time at which a task was told to stop.
	LabelStopped = "satl.stopped"
	// labelMisplaced is set on a task that was stopped for misplacedReason.
	labelMisplaced = "satl.misplaced"
	// LabelGranted is the time at which replacing an unhealthy task was
	// allowed.
	LabelGranted = "satl.replace.granted"
	// LabelPreviousLimits has the limits from before a task's last change in
	// place: bytes of memory, nano-CPUs and processes, separated by spaces.
	LabelPreviousLimits = "satl.limits.previous"
	// LabelRefusedLimits has, in the same form, limits that the task could not
	// get in place.
	LabelRefusedLimits = "satl.limits.refused"
)

// LabelParallelism is the service label that limits how many unhealthy tasks of
// the service are replaced at a time (case budget-7).
const LabelParallelism = healthcheck.LabelReplaceParallelism

// LabelProxyProtocol is the service label that makes published TCP ports begin each connection
// with a PROXY protocol header. Tasks are replaced when it changes.
const LabelProxyProtocol = swarmspec.LabelProxyProtocol

func label(t *api.Task, key string) string { return t.Annotations.Labels[key] }

func setLabel(t *api.Task, key, value string) {
	if t.Annotations.Labels == nil {
		t.Annotations.Labels = map[string]string{}
	}
	t.Annotations.Labels[key] = value
}

// inherit copies labels from one task to another, as far as they are set.
func inherit(from, to *api.Task, keys ...string) {
	for _, key := range keys {
		if v, ok := from.Annotations.Labels[key]; ok {
			setLabel(to, key, v)
		}
	}
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// labelTime returns the zero time if the label is absent or invalid.
func labelTime(t *api.Task, key string) time.Time {
	if label(t, key) == "" {
		return time.Time{} // the usual case, for which Parse would allocate an error
	}
	at, _ := time.Parse(time.RFC3339Nano, label(t, key))
	return at
}

// labelNumber returns 0 if the label is absent or invalid.
func labelNumber(t *api.Task, key string) uint64 {
	n, err := strconv.ParseUint(label(t, key), 10, 64)
	if err != nil {
		return 0
	}
	return n
}

func formatTimes(times []time.Time) string {
	fields := make([]string, len(times))
	for i, t := range times {
		fields[i] = strconv.FormatInt(t.UnixMilli(), 10)
	}
	return strings.Join(fields, ",")
}

func labelTimes(t *api.Task) []time.Time { return restart.TallyOf(t.Annotations.Labels).Times }
