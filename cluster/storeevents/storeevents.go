// SPDX-License-Identifier: BSD-2-Clause

// Package storeevents publishes Docker's events for changes in the cluster's store, and warns of
// restart budgets that run low.
package storeevents

import (
	"context"
	"log/slog"
	"maps"
	"strconv"
	"time"

	dockerevents "github.com/docker/docker/api/types/events"
	goevents "github.com/docker/go-events"
	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"

	"satld/cluster/networkops"
	"satld/cluster/objects"
	"satld/internal/model/events"
	"satld/internal/model/taskstate"
	"satld/internal/store/storewatch"
	"satld/internal/util/escape"
	"satld/internal/util/loop"
	"satld/orchestrator"
)

// Watcher publishes events for changes in the cluster's store.
type Watcher struct {
	Cluster interface {
		objects.Store
		Ready(ctx context.Context) error
		Ended() <-chan struct{}
	}
	Events *events.Log
	Log    *slog.Logger
}

// Run publishes events from the store of this node's cluster until ctx is done. It begins when the store is
// loaded: otherwise objects that are loaded after a restart would look new.
func (w *Watcher) Run(ctx context.Context) error {
	if err := w.Cluster.Ready(ctx); err != nil && ctx.Err() == nil {
		return err
	}
	for ctx.Err() == nil {
		w.watchCluster(ctx, w.Cluster.Ended())
		loop.Sleep(ctx, rewatchDelay) // until the next store is open
	}
	return nil
}

// rewatchDelay is how long Run waits after the node has left a cluster, before it watches
// the store of the next one.
const rewatchDelay = 100 * time.Millisecond

// watchCluster publishes events until this node leaves its cluster.
func (w *Watcher) watchCluster(ctx context.Context, ended <-chan struct{}) {
	changes, cancel := storewatch.Watch(w.Cluster.Store().WatchQueue(),
		api.EventCreateService{}, api.EventUpdateService{}, api.EventDeleteService{}, api.EventCreateTask{}, api.EventUpdateTask{},
		api.EventCreateNode{}, api.EventUpdateNode{}, api.EventDeleteNode{},
		api.EventCreateNetwork{}, api.EventDeleteNetwork{},
		api.EventCreateSecret{}, api.EventUpdateSecret{}, api.EventDeleteSecret{},
		api.EventCreateConfig{}, api.EventUpdateConfig{}, api.EventDeleteConfig{})
	defer cancel()
	warned := make(WarnedAt)
	for {
		select {
		case <-ctx.Done():
			return
		case <-ended:
			return
		case change, open := <-changes:
			if !open {
				return
			}
			if m, ok := Of(change); ok {
				w.Events.Publish(m)
			}
			if c, ok := change.(api.EventCreateTask); ok {
				w.WarnOfFlapping(c.Task, warned, time.Now())
			}
		}
	}
}

// Of converts a change in the store to Docker's event. ok is false for
// changes without one.
func Of(change goevents.Event) (m dockerevents.Message, ok bool) {
	switch c := change.(type) {
	case api.EventCreateService:
		return clusterEvent(dockerevents.ServiceEventType, dockerevents.ActionCreate, c.Service.ID, c.Service.Meta.CreatedAt, nameAttribute(c.Service.Spec.Annotations)), true
	case api.EventDeleteService:
		return clusterEvent(dockerevents.ServiceEventType, dockerevents.ActionRemove, c.Service.ID, nil, nameAttribute(c.Service.Spec.Annotations)), true
	case api.EventUpdateService:
		attributes := serviceChange(c.Service, c.OldService)
		return clusterEvent(dockerevents.ServiceEventType, dockerevents.ActionUpdate, c.Service.ID, c.Service.Meta.UpdatedAt, attributes),
			c.OldService == nil || objects.ServiceVersion(c.Service) != objects.ServiceVersion(c.OldService) || len(attributes) > 1
	case api.EventUpdateTask:
		return budgetEvent(c.Task, c.OldTask)
	case api.EventCreateNode:
		return clusterEvent(dockerevents.NodeEventType, dockerevents.ActionCreate, c.Node.ID, c.Node.Meta.CreatedAt, nodeChange(c.Node, nil)), true
	case api.EventDeleteNode:
		return clusterEvent(dockerevents.NodeEventType, dockerevents.ActionRemove, c.Node.ID, nil, nodeChange(c.Node, nil)), true
	case api.EventUpdateNode:
		attributes := nodeChange(c.Node, c.OldNode)
		return clusterEvent(dockerevents.NodeEventType, dockerevents.ActionUpdate, c.Node.ID, c.Node.Meta.UpdatedAt, attributes),
			c.OldNode == nil || len(attributes) > 1 || objects.SpecIndex(c.Node.Spec) != objects.SpecIndex(c.OldNode.Spec)
	case api.EventCreateNetwork:
		return clusterEvent(dockerevents.NetworkEventType, dockerevents.ActionCreate, c.Network.ID, c.Network.Meta.CreatedAt, networkAttributes(c.Network)), !networkops.IsPredefined(c.Network)
	case api.EventDeleteNetwork:
		return clusterEvent(dockerevents.NetworkEventType, dockerevents.ActionRemove, c.Network.ID, nil, networkAttributes(c.Network)), !networkops.IsPredefined(c.Network)
	case api.EventCreateSecret:
		return clusterEvent(dockerevents.SecretEventType, dockerevents.ActionCreate, c.Secret.ID, c.Secret.Meta.CreatedAt, nameAttribute(c.Secret.Spec.Annotations)), true
	case api.EventUpdateSecret:
		return clusterEvent(dockerevents.SecretEventType, dockerevents.ActionUpdate, c.Secret.ID, c.Secret.Meta.UpdatedAt, nameAttribute(c.Secret.Spec.Annotations)), true
	case api.EventDeleteSecret:
		return clusterEvent(dockerevents.SecretEventType, dockerevents.ActionRemove, c.Secret.ID, nil, nameAttribute(c.Secret.Spec.Annotations)), true
	case api.EventCreateConfig:
		return clusterEvent(dockerevents.ConfigEventType, dockerevents.ActionCreate, c.Config.ID, c.Config.Meta.CreatedAt, nameAttribute(c.Config.Spec.Annotations)), true
	case api.EventUpdateConfig:
		return clusterEvent(dockerevents.ConfigEventType, dockerevents.ActionUpdate, c.Config.ID, c.Config.Meta.UpdatedAt, nameAttribute(c.Config.Spec.Annotations)), true
	case api.EventDeleteConfig:
		return clusterEvent(dockerevents.ConfigEventType, dockerevents.ActionRemove, c.Config.ID, nil, nameAttribute(c.Config.Spec.Annotations)), true
	}
	return dockerevents.Message{}, false
}

// clusterEvent returns an event. Without a time it happened now.
func clusterEvent(kind dockerevents.Type, action dockerevents.Action, id string, at *gogotypes.Timestamp, attributes map[string]string) dockerevents.Message {
	m := dockerevents.Message{Type: kind, Action: action, Scope: networkops.ScopeSwarm, Actor: dockerevents.Actor{ID: id, Attributes: attributes}}
	if t, err := gogotypes.TimestampFromProto(at); err == nil {
		m.Time, m.TimeNano = t.Unix(), t.UnixNano()
	}
	return m
}

func nameAttribute(a api.Annotations) map[string]string { return map[string]string{"name": a.Name} }

func networkAttributes(n *api.Network) map[string]string {
	return map[string]string{"name": n.Spec.Annotations.Name, "type": networkops.DriverOf(n)}
}

// serviceChange returns the name of a service and what changed.
func serviceChange(now, before *api.Service) map[string]string {
	attributes := nameAttribute(now.Spec.Annotations)
	if before == nil {
		return attributes
	}
	change := changes(attributes)
	if a, b := before.Spec.Task.GetContainer(), now.Spec.Task.GetContainer(); a != nil && b != nil {
		change("image", a.Image, b.Image)
	}
	if a, b := before.Spec.GetReplicated(), now.Spec.GetReplicated(); a != nil && b != nil {
		change("replicas", strconv.FormatUint(a.Replicas, 10), strconv.FormatUint(b.Replicas, 10))
	}
	if now.UpdateStatus != nil {
		old := ""
		if before.UpdateStatus != nil {
			old = objects.Lower(before.UpdateStatus.State)
		}
		change("updatestate", old, objects.Lower(now.UpdateStatus.State))
	}
	return attributes
}

// nodeChange returns the name of a node and what changed.
func nodeChange(now, before *api.Node) map[string]string {
	attributes := map[string]string{"name": escape.Line(objects.HostName(now))}
	if before == nil {
		return attributes
	}
	change := changes(attributes)
	change("availability", objects.Lower(before.Spec.Availability), objects.Lower(now.Spec.Availability))
	change("role", objects.Lower(before.Role), objects.Lower(now.Role))
	change("state", objects.Lower(before.Status.State), objects.Lower(now.Status.State))
	if a, b := before.ManagerStatus, now.ManagerStatus; a != nil && b != nil {
		change("leader", strconv.FormatBool(a.Leader), strconv.FormatBool(b.Leader))
		change("reachability", objects.Lower(a.Reachability), objects.Lower(b.Reachability))
	}
	return attributes
}

// changes returns a function that records a change of an attribute. As in Docker, an
// empty old value is omitted.
func changes(attributes map[string]string) func(what, before, now string) {
	return func(what, before, now string) {
		if before == now {
			return
		}
		if before != "" {
			attributes[what+".old"] = before
		}
		attributes[what+".new"] = now
	}
}

// actionBudgetExhausted is the event for a slot whose restart budget is exhausted:
// its last failed task is not replaced.
const actionBudgetExhausted dockerevents.Action = "restart_budget_exhausted"

// budgetEvent returns an event if the restart budget became exhausted between before
// and now.
func budgetEvent(now, before *api.Task) (m dockerevents.Message, ok bool) {
	spent, exhausted := orchestrator.Exhausted(now)
	if !exhausted {
		return dockerevents.Message{}, false
	}
	if before != nil {
		if _, already := orchestrator.Exhausted(before); already {
			return dockerevents.Message{}, false
		}
	}
	attributes := nameAttribute(now.ServiceAnnotations)
	attributes["spent"], attributes["task"], attributes["error"] = spent, now.ID, now.Status.Err
	return slotEvent(actionBudgetExhausted, now, now.Meta.UpdatedAt, attributes), true
}

// slotEvent returns an event about the slot of a task, or about its node in a global service.
func slotEvent(action dockerevents.Action, t *api.Task, at *gogotypes.Timestamp, attributes map[string]string) dockerevents.Message {
	if t.Slot != 0 {
		attributes["slot"] = strconv.FormatUint(t.Slot, 10)
	} else {
		attributes["node"] = t.NodeID
	}
	return clusterEvent(dockerevents.ServiceEventType, action, t.ServiceID, at, attributes)
}

// ActionBudgetLow is the event for a slot that has almost used up its restart
// budget, or that restarts endlessly.
const ActionBudgetLow dockerevents.Action = "restart_budget_low"

// WarningInterval is the minimum time between two warnings for a slot without a
// restart limit.
const WarningInterval = 10 * time.Minute

// WarnedAt holds the time of the last warning by service and slot.
type WarnedAt map[string]time.Time

// WarnOfFlapping logs a warning and publishes an event if t replaces a failed task and
// its slot has almost used up its restart budget, or restarts endlessly.
func (w *Watcher) WarnOfFlapping(t *api.Task, warned WarnedAt, now time.Time) {
	if taskstate.Of(t).Restart.Used.Count == 0 {
		return
	}
	view, err := objects.ViewService(w.Cluster, t.ServiceID)
	if err != nil {
		return // the service is gone
	}
	flap := objects.Flapping(view, t.Slot, t.NodeID, nil, now)
	warning := flap.Warning(now)
	if warning == "" {
		return
	}
	key := t.ServiceID + "." + objects.SlotKey(t)
	maps.DeleteFunc(warned, func(_ string, at time.Time) bool { return now.Sub(at) >= WarningInterval })
	if _, recently := warned[key]; recently && flap.Max == 0 {
		return
	}
	warned[key] = now
	name := view.Service.Spec.Annotations.Name
	w.Log.Warn("restart budget low", "name", name, "slot", t.Slot, "task_id", t.ID, "warning", warning)
	attributes := map[string]string{"name": name, "task": t.ID, "warning": escape.Line(warning)}
	w.Events.Publish(slotEvent(ActionBudgetLow, t, t.Meta.CreatedAt, attributes))
}
