// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"log/slog"
	"maps"

	dockerevents "github.com/docker/docker/api/types/events"

	"satld/executor/internal/record"
	"satld/internal/model/events"
)

// logger adds the container and the task to log messages.
type logger struct{ *slog.Logger }

// with returns the logger of one container. A task that never had a container is
// identified by its ID alone.
func (l logger) with(r Record) *slog.Logger {
	log := l.Logger
	if r.ID != "" {
		log = log.With("container", record.ShortID(r.ID), "name", r.Name)
	}
	if r.TaskID != "" {
		log = log.With("task_id", r.TaskID)
	}
	return log
}

// eventLog publishes events of containers.
type eventLog struct{ *events.Log }

// publish publishes an event with Docker's attributes. extra holds the names and values of
// further attributes.
func (e eventLog) publish(r Record, action dockerevents.Action, extra ...string) {
	attributes := make(map[string]string, len(r.Config.Labels)+4)
	maps.Copy(attributes, r.Config.Labels)
	maps.Copy(attributes, r.Compose().Labels(r.Config.Labels))
	attributes["image"], attributes["name"] = r.Image, r.Name
	for i := 0; i+1 < len(extra); i += 2 {
		attributes[extra[i]] = extra[i+1]
	}
	e.Publish(events.Container(action, r.ID, attributes))
}

// network publishes that a container was connected to a network or disconnected from it.
func (e eventLog) network(action dockerevents.Action, networks Networks, networkID, containerID string) {
	name, driver := networkAttributes(networks, networkID)
	e.Publish(dockerevents.Message{Type: dockerevents.NetworkEventType, Action: action, Actor: dockerevents.Actor{
		ID: networkID, Attributes: map[string]string{"container": containerID, "name": name, "type": driver},
	}})
}
