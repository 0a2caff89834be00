// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/events"
	goevents "github.com/docker/go-events"
	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/escape"
	nodeevents "satld/internal/events"
	"satld/internal/storewatch"
)

// storeWatcher publishes events for changes in the cluster's store.
type storeWatcher struct {
	cluster interface {
		clusterStore
		Ended() <-chan struct{}
	}
	events *nodeevents.Log
	log    *slog.Logger
}

// run publishes events from the store of this node's cluster. Call it when the store is
// loaded: otherwise objects that are loaded after a restart would look new.
func (w *storeWatcher) run(ctx context.Context) {
	for ctx.Err() == nil {
		w.watchCluster(ctx, w.cluster.Ended())
		select {
		case <-ctx.Done():
		case <-time.After(rewatchDelay): // until the next store is open
		}
	}
}

// rewatchDelay is how long run waits after the node has left a cluster, before it watches
// the store of the next one.
const rewatchDelay = 100 * time.Millisecond

// watchCluster publishes events until this node leaves its cluster.
func (w *storeWatcher) watchCluster(ctx context.Context, ended <-chan struct{}) {
	changes, cancel := storewatch.Watch(w.cluster.Store().WatchQueue(),
		api.EventCreateService{}, api.EventUpdateService{}, api.EventDeleteService{}, api.EventCreateTask{}, api.EventUpdateTask{},
		api.EventCreateNode{}, api.EventUpdateNode{}, api.EventDeleteNode{},
		api.EventCreateNetwork{}, api.EventDeleteNetwork{},
		api.EventCreateSecret{}, api.EventUpdateSecret{}, api.EventDeleteSecret{},
		api.EventCreateConfig{}, api.EventUpdateConfig{}, api.EventDeleteConfig{})
	defer cancel()
	warned := make(warnedAt)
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
			if m, ok := storeEvent(change); ok {
				w.events.Publish(m)
			}
			if c, ok := change.(api.EventCreateTask); ok {
				w.warnOfFlapping(c.Task, warned, time.Now())
			}
		}
	}
}

// storeEvent converts a change in the store to Docker's event. ok is false for
// changes without one.
func storeEvent(change goevents.Event) (m events.Message, ok bool) {
	switch c := change.(type) {
	case api.EventCreateService:
		return clusterEvent(events.ServiceEventType, events.ActionCreate, c.Service.ID, c.Service.Meta.CreatedAt, nameAttribute(c.Service.Spec.Annotations)), true
	case api.EventDeleteService:
		return clusterEvent(events.ServiceEventType, events.ActionRemove, c.Service.ID, nil, nameAttribute(c.Service.Spec.Annotations)), true
	case api.EventUpdateService:
		attributes := serviceChange(c.Service, c.OldService)
		return clusterEvent(events.ServiceEventType, events.ActionUpdate, c.Service.ID, c.Service.Meta.UpdatedAt, attributes),
			c.OldService == nil || serviceVersion(c.Service) != serviceVersion(c.OldService) || len(attributes) > 1
	case api.EventUpdateTask:
		return budgetEvent(c.Task, c.OldTask)
	case api.EventCreateNode:
		return clusterEvent(events.NodeEventType, events.ActionCreate, c.Node.ID, c.Node.Meta.CreatedAt, nodeChange(c.Node, nil)), true
	case api.EventDeleteNode:
		return clusterEvent(events.NodeEventType, events.ActionRemove, c.Node.ID, nil, nodeChange(c.Node, nil)), true
	case api.EventUpdateNode:
		attributes := nodeChange(c.Node, c.OldNode)
		return clusterEvent(events.NodeEventType, events.ActionUpdate, c.Node.ID, c.Node.Meta.UpdatedAt, attributes),
			c.OldNode == nil || len(attributes) > 1 || specIndex(c.Node.Spec) != specIndex(c.OldNode.Spec)
	case api.EventCreateNetwork:
		return clusterEvent(events.NetworkEventType, events.ActionCreate, c.Network.ID, c.Network.Meta.CreatedAt, networkAttributes(c.Network)), !isPredefined(c.Network)
	case api.EventDeleteNetwork:
		return clusterEvent(events.NetworkEventType, events.ActionRemove, c.Network.ID, nil, networkAttributes(c.Network)), !isPredefined(c.Network)
	case api.EventCreateSecret:
		return clusterEvent(events.SecretEventType, events.ActionCreate, c.Secret.ID, c.Secret.Meta.CreatedAt, nameAttribute(c.Secret.Spec.Annotations)), true
	case api.EventUpdateSecret:
		return clusterEvent(events.SecretEventType, events.ActionUpdate, c.Secret.ID, c.Secret.Meta.UpdatedAt, nameAttribute(c.Secret.Spec.Annotations)), true
	case api.EventDeleteSecret:
		return clusterEvent(events.SecretEventType, events.ActionRemove, c.Secret.ID, nil, nameAttribute(c.Secret.Spec.Annotations)), true
	case api.EventCreateConfig:
		return clusterEvent(events.ConfigEventType, events.ActionCreate, c.Config.ID, c.Config.Meta.CreatedAt, nameAttribute(c.Config.Spec.Annotations)), true
	case api.EventUpdateConfig:
		return clusterEvent(events.ConfigEventType, events.ActionUpdate, c.Config.ID, c.Config.Meta.UpdatedAt, nameAttribute(c.Config.Spec.Annotations)), true
	case api.EventDeleteConfig:
		return clusterEvent(events.ConfigEventType, events.ActionRemove, c.Config.ID, nil, nameAttribute(c.Config.Spec.Annotations)), true
	}
	return events.Message{}, false
}

// clusterEvent returns an event. Without a time it happened now.
func clusterEvent(kind events.Type, action events.Action, id string, at *gogotypes.Timestamp, attributes map[string]string) events.Message {
	m := events.Message{Type: kind, Action: action, Scope: scopeSwarm, Actor: events.Actor{ID: id, Attributes: attributes}}
	if t, err := gogotypes.TimestampFromProto(at); err == nil {
		m.Time, m.TimeNano = t.Unix(), t.UnixNano()
	}
	return m
}

func nameAttribute(a api.Annotations) map[string]string { return map[string]string{"name": a.Name} }

func networkAttributes(n *api.Network) map[string]string {
	return map[string]string{"name": n.Spec.Annotations.Name, "type": driverOf(n)}
}

// isPredefined reports whether n only represents a predefined network in the store.
func isPredefined(n *api.Network) bool {
	return n.Spec.Annotations.Labels[predefinedLabel] == "true"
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
			old = lower(before.UpdateStatus.State)
		}
		change("updatestate", old, lower(now.UpdateStatus.State))
	}
	return attributes
}

// nodeChange returns the name of a node and what changed.
func nodeChange(now, before *api.Node) map[string]string {
	attributes := map[string]string{"name": escape.Line(hostName(now))}
	if before == nil {
		return attributes
	}
	change := changes(attributes)
	change("availability", lower(before.Spec.Availability), lower(now.Spec.Availability))
	change("role", lower(before.Role), lower(now.Role))
	change("state", lower(before.Status.State), lower(now.Status.State))
	if a, b := before.ManagerStatus, now.ManagerStatus; a != nil && b != nil {
		change("leader", strconv.FormatBool(a.Leader), strconv.FormatBool(b.Leader))
		change("reachability", lower(a.Reachability), lower(b.Reachability))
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

func lower(v interface{ String() string }) string { return strings.ToLower(v.String()) }
