// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"strconv"
	"time"

	"github.com/docker/docker/api/types/events"
	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/escape"
	"satld/orchestrator"
)

// actionBudgetExhausted is the event for a slot whose restart budget is exhausted:
// its last failed task is not replaced.
const actionBudgetExhausted events.Action = "restart_budget_exhausted"

// budgetEvent returns an event if the restart budget became exhausted between before
// and now.
func budgetEvent(now, before *api.Task) (m events.Message, ok bool) {
	spent, exhausted := orchestrator.Exhausted(now)
	if !exhausted {
		return events.Message{}, false
	}
	if before != nil {
		if _, already := orchestrator.Exhausted(before); already {
			return events.Message{}, false
		}
	}
	attributes := nameAttribute(now.ServiceAnnotations)
	attributes["spent"], attributes["task"], attributes["error"] = spent, now.ID, now.Status.Err
	if now.Slot != 0 {
		attributes["slot"] = strconv.FormatUint(now.Slot, 10)
	} else {
		attributes["node"] = now.NodeID
	}
	return clusterEvent(events.ServiceEventType, actionBudgetExhausted, now.ServiceID, now.Meta.UpdatedAt, attributes), true
}

// actionBudgetLow is the event for a slot that has almost used up its restart
// budget, or that restarts endlessly.
const actionBudgetLow events.Action = "restart_budget_low"

// warningInterval is the minimum time between two warnings for a slot without a
// restart limit.
const warningInterval = 10 * time.Minute

// warnedAt holds the time of the last warning by service and slot.
type warnedAt map[string]time.Time

// warnOfFlapping logs a warning and publishes an event if t replaces a failed task and
// its slot has almost used up its restart budget, or restarts endlessly.
func (w *storeWatcher) warnOfFlapping(t *api.Task, warned warnedAt, now time.Time) {
	if t.Annotations.Labels[orchestrator.LabelCount] == "" {
		return
	}
	view, err := viewService(w.cluster.Store(), t.ServiceID)
	if err != nil {
		return // the service is gone
	}
	flap := flapping(view, t.Slot, t.NodeID, nil, now)
	warning := flap.Warning(now)
	if warning == "" {
		return
	}
	key := t.ServiceID + "." + slotKey(t)
	for k, at := range warned { // expired entries
		if now.Sub(at) >= warningInterval {
			delete(warned, k)
		}
	}
	if _, recently := warned[key]; recently && flap.Max == 0 {
		return
	}
	warned[key] = now
	name := view.service.Spec.Annotations.Name
	w.log.Warn("restart budget low", "name", name, "slot", t.Slot, "task_id", t.ID, "warning", warning)
	m := clusterEvent(events.ServiceEventType, actionBudgetLow, t.ServiceID, t.Meta.CreatedAt,
		map[string]string{"name": name, "task": t.ID, "warning": escape.Line(warning)})
	if t.Slot != 0 {
		m.Actor.Attributes["slot"] = strconv.FormatUint(t.Slot, 10)
	} else {
		m.Actor.Attributes["node"] = t.NodeID
	}
	w.events.Publish(m)
}

// flapping returns the data by which healthcheck.Flap decides whether a slot, or a node
// of a global service, is flapping. dips are those of its running task.
func flapping(view serviceView, slot uint64, nodeID string, dips []time.Time, now time.Time) healthcheck.Flap {
	f := healthcheck.Flap{Dips: dips}
	for _, b := range orchestrator.BudgetOf(view.service, view.tasks, now) {
		if b.Slot == slot && (slot != 0 || b.NodeID == nodeID) {
			f.Used, f.Max, f.Window = b.Used, b.Max, b.Window
		}
	}
	for _, t := range view.tasks {
		if t.Slot == slot && (slot != 0 || t.NodeID == nodeID) && t.Status.State == api.TaskStateFailed {
			f.Failures = append(f.Failures, protoTime(t.Status.Timestamp))
		}
	}
	return f
}
