// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"slices"
	"testing"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/scheduler"

	"satld/executor/internal/spec"
)

func TestTaskGetsTheOptionsOfRun(t *testing.T) {
	task := hostTask(nil)
	task.Endpoint = &api.Endpoint{Ports: []*api.PortConfig{{TargetPort: 80, PublishedPort: 8080, PublishMode: api.PublishModeHost}}}
	given := task.Spec.GetContainer()
	given.StopGracePeriod, given.PidsLimit, given.Hosts = gogotypes.DurationProto(-time.Millisecond), -2, []string{"host-gateway db"}
	given.Privileges = &api.Privileges{
		SELinuxContext: &api.Privileges_SELinuxContext{Disable: true},
		Apparmor:       &api.Privileges_AppArmorOpts{Mode: api.Privileges_AppArmorOpts_DISABLED},
	}
	r, err := spec.TaskRecord(task, given)
	if err != nil {
		t.Fatal(err)
	}
	if r.Grace() >= 0 || r.HostConfig.PidsLimit != nil || len(r.Ports) > 0 {
		t.Errorf("grace %v, limit of processes %v, ports %v; want none of them", r.Grace(), r.HostConfig.PidsLimit, r.Ports)
	}
	if got, want := r.HostConfig.SecurityOpt, []string{"label=disable", "apparmor=unconfined"}; !slices.Equal(got, want) {
		t.Errorf("security options %q, want %q", got, want)
	}
	if got, want := r.HostConfig.ExtraHosts, []string{"db:host-gateway"}; !r.Host || !slices.Equal(got, want) {
		t.Errorf("hosts %q, want %q in the host's network", got, want)
	}
}

func TestSchedulerFindsEachLogDriver(t *testing.T) {
	node := scheduler.NodeInfo{Node: &api.Node{Description: new(taskExecutor).description()}}
	for _, driver := range LogDrivers() {
		task := webTask(nil)
		task.Spec.LogDriver = &api.Driver{Name: driver}
		if f := new(scheduler.PluginFilter); f.SetTask(task) && !f.Check(&node) {
			t.Errorf("no node is suitable for a task with log driver %s", driver)
		}
	}
}
