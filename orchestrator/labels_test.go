// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"strconv"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
	"satld/swarmspec"
)

// Tests read and write the labels of tasks as earlier releases do, without package taskstate. So they
// also check that planners keep to the stored form.

const (
	labelEvicted  = "satl.evicted"
	labelPromoted = "satl.rollout.promoted"
	labelStandIn  = "satl.drain.replaces"
)

func label(t *api.Task, key string) string { return t.Annotations.Labels[key] }

func setLabel(t *api.Task, key, value string) {
	if t.Annotations.Labels == nil {
		t.Annotations.Labels = map[string]string{}
	}
	t.Annotations.Labels[key] = value
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// labelTime returns the zero time if the label is absent or invalid.
func labelTime(t *api.Task, key string) time.Time {
	at, err := time.Parse(time.RFC3339Nano, label(t, key))
	if err != nil {
		return time.Time{}
	}
	return at
}

func formatTimes(times []time.Time) string {
	fields := make([]string, len(times))
	for i, t := range times {
		fields[i] = strconv.FormatInt(t.UnixMilli(), 10)
	}
	return strings.Join(fields, ",")
}

func labelTimes(t *api.Task) []time.Time { return restart.TallyOf(t.Annotations.Labels).Times }

func tallyOf(t *api.Task) restart.Tally {
	return restart.TallyOf(t.Annotations.Labels).And(condition.Of(t).Restarts)
}

func isCanary(t *api.Task) bool { return swarmspec.CanaryOf(t) != swarmspec.NoCanary }

func standsIn(t *api.Task) bool { return label(t, labelStandIn) != "" }

func moves(t *api.Task) bool { return label(t, taskstate.LabelMoves) != "" }

func unproven(t *api.Task) bool {
	return label(t, taskstate.LabelRollout) != "" && label(t, taskstate.LabelProven) == ""
}
