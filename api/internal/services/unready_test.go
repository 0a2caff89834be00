// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"testing"

	"github.com/docker/docker/api/types/swarm"
)

func TestProxiesDoNotSeeUnreadyTasks(t *testing.T) {
	const unhealthy = "withdrawn: unhealthy: 2/2 probes failed"
	cases := []struct {
		service, label, err string
		want                swarm.TaskState
	}{
		{"web", "satl.ready.http", "", swarm.TaskStateRunning},
		{"web", "satl.ready.http", unhealthy, swarm.TaskStateStarting},
		{"web", "satl.health.http", unhealthy + "; not counted: requires db, which has no serving task", swarm.TaskStateStarting},
		{"web", "satl.health.http", unhealthy, swarm.TaskStateRunning}, // as in earlier releases
		{"web", "satl.health.http", "its node is down", swarm.TaskStateStarting},
		{"down", "satl.health.http", "its node is down", swarm.TaskStateRunning},
		{"down", "satl.ready.http", unhealthy, swarm.TaskStateRunning},
	}
	var tasks []swarm.Task
	for _, c := range cases {
		tasks = append(tasks, swarm.Task{
			ServiceID: c.service, DesiredState: swarm.TaskStateRunning, Status: swarm.TaskStatus{State: swarm.TaskStateRunning, Err: c.err},
			Spec: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Labels: map[string]string{c.label: "/"}}},
		})
	}
	hideUnready(tasks)
	for i, c := range cases {
		if got := tasks[i].Status.State; got != c.want {
			t.Errorf("%+v: shown as %s", c, got)
		}
	}
}
