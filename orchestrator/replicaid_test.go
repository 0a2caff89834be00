// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/replica"
	"satld/orchestrator/internal/rollout"
	"satld/orchestrator/internal/snapshot"
)

func TestRollbackKeepsTheReplicaInUse(t *testing.T) {
	former, renewed := replica.NewID(), replica.NewID()
	type task struct {
		id    replica.ID
		state api.TaskState
	}
	const runs, served, rejected = api.TaskStateRunning, api.TaskStateCompleted, api.TaskStateRejected
	for name, c := range map[string]struct {
		tasks []task // oldest first
		want  replica.ID
	}{
		"stopped service":         {want: renewed},
		"renewed replica serves":  {[]task{{former, served}, {renewed, runs}}, renewed},
		"it has served, and ends": {[]task{{former, served}, {renewed, served}, {renewed, rejected}}, renewed},
		"it has never served":     {[]task{{former, served}, {renewed, rejected}}, former},
		"the former still runs":   {[]task{{former, runs}, {renewed, runs}}, former},
	} {
		s := View{Service: &api.Service{}}
		s.Service.Spec.Annotations.Labels, s.Service.Spec.Task.ForceUpdate = renewed.Put(nil), 1
		for i, x := range c.tasks {
			created := &api.Task{DesiredState: api.TaskStateShutdown, Status: api.TaskStatus{State: x.state}}
			created.Annotations.Labels, created.Meta.CreatedAt = x.id.Put(nil), timestamp(time.Unix(int64(i+1), 0))
			if x.state == runs {
				created.DesiredState = runs
			}
			s.Tasks = append(s.Tasks, created)
		}
		var target api.ServiceSpec
		target.Annotations.Labels = former.Put(nil)
		rollout.CarryReplicaID(snapshot.New(s, epoch), &target, true)
		if got := replica.In(target.Annotations.Labels); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
