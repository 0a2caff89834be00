// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/swarm"

	"satld/test/jailtest"
)

// probeOf returns a command probe that gets a path from testapp. Its limits suit an emulated machine.
func probeOf(path string) *container.HealthConfig {
	return &container.HealthConfig{
		Test:     []string{"CMD", "/testapp", "-probe", "http://127.0.0.1" + path},
		Interval: 2 * time.Second, Timeout: time.Minute, StartPeriod: 10 * time.Minute,
	}
}

// webSpec returns the service web: two replicas behind a published port, which need 2 s to listen.
func webSpec(port uint16) swarm.ServiceSpec {
	return swarm.ServiceSpec{
		Annotations: swarm.Annotations{Name: "web"},
		Mode:        swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: new(uint64(2))}},
		TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{
			Image: "app:1", Command: []string{"/testapp", "-delay", "2s"}, Healthcheck: probeOf("/health"),
		}},
		EndpointSpec: &swarm.EndpointSpec{Ports: []swarm.PortConfig{{PublishedPort: uint32(port), TargetPort: 80}}},
	}
}

func (d *daemon) create(spec swarm.ServiceSpec) {
	d.t.Helper()
	_, err := d.ServiceCreate(d.t.Context(), spec, swarm.ServiceCreateOptions{})
	jailtest.Must(d.t, err)
}

// taskList returns all tasks that a service has had.
func (d *daemon) taskList(service string) []swarm.Task {
	d.t.Helper()
	list, err := d.TaskList(d.t.Context(), swarm.TaskListOptions{Filters: filters.NewArgs(filters.Arg("service", service))})
	jailtest.Must(d.t, err)
	return list
}

// tasks returns how many tasks a service has had, and the containers of those that run.
func (d *daemon) tasks(service string) (all int, running []string) {
	d.t.Helper()
	list := d.taskList(service)
	for _, task := range list {
		if task.Status.State == swarm.TaskStateRunning {
			running = append(running, task.Status.ContainerStatus.ContainerID)
		}
	}
	return len(list), running
}

// update replaces the tasks of a service in a rolling update, which must complete. It calls the
// first of meanwhile when the first new task exists, and so on.
func (d *daemon) update(name string, meanwhile ...func()) {
	t := d.t
	t.Helper()
	inspect := func() swarm.Service {
		service, _, err := d.ServiceInspectWithRaw(t.Context(), name, swarm.ServiceInspectOptions{})
		jailtest.Must(t, err)
		return service
	}
	before, replicas := d.tasks(name)
	service := inspect()
	service.Spec.TaskTemplate.ForceUpdate++
	_, err := d.ServiceUpdate(t.Context(), service.ID, service.Version, service.Spec, swarm.ServiceUpdateOptions{})
	jailtest.Must(t, err)
	for i, do := range meanwhile {
		d.await("the next new task", func() bool { all, _ := d.tasks(name); return all > before+i })
		do()
	}
	d.await("the end of the update", func() bool {
		status := inspect().UpdateStatus
		return status != nil && status.State != swarm.UpdateStateUpdating
	})
	if status := inspect().UpdateStatus; status.State != swarm.UpdateStateCompleted {
		t.Fatalf("the update is %s: %s", status.State, status.Message)
	}
	d.await("the end of the old tasks", func() bool { _, running := d.tasks(name); return len(running) == len(replicas) })
}
