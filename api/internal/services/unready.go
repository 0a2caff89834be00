// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"github.com/docker/docker/api/types/swarm"

	"satld/healthcheck"
	"satld/internal/reason"
)

// hideUnready shows tasks as starting that a readiness probe or a required service keeps withdrawn, or whose node is Down,
// because proxies such as Traefik route to every running task. If no task of a service serves, all
// stay: a proxy that has dropped them would learn of their return only with its next poll.
func hideUnready(tasks []swarm.Task) {
	served := map[string]bool{}
	var unready []*swarm.Task
	for i, t := range tasks {
		switch {
		case t.Status.State != swarm.TaskStateRunning || t.DesiredState != swarm.TaskStateRunning:
		case reason.NodeDown.In(t.Status.Err):
			unready = append(unready, &tasks[i])
		case !reason.Withdrawn.In(t.Status.Err):
			served[t.ServiceID] = true
		case reason.WithdrawnUnhealthy.In(t.Status.Err) && (reason.RequiredDown.In(t.Status.Err) || hasReadiness(t.Spec.ContainerSpec)):
			unready = append(unready, &tasks[i])
		}
	}
	for _, t := range unready {
		if served[t.ServiceID] {
			t.Status.State = swarm.TaskStateStarting
		}
	}
}

func hasReadiness(c *swarm.ContainerSpec) bool {
	if c == nil {
		return false
	}
	for name := range c.Labels {
		if healthcheck.IsReadyLabel(name) {
			return true
		}
	}
	return false
}
