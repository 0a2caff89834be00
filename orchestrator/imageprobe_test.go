// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/policy"
	"satld/orchestrator/internal/snapshot"
)

func TestTasksLearnWhetherTheImageProbeFits(t *testing.T) {
	for reported, want := range map[*condition.Condition]policy.Fit{
		{}:                          policy.ProbeProved,
		{Health: condition.Failing}: policy.ProbeProved,
		{Waived: true}:              policy.ProbeWaived,
		{Unprobed: true}:            policy.ProbeUntried,
		{Stop: condition.Draining}:  policy.ProbeUntried,
		{Health: condition.Pending}: policy.ProbeUntried,
	} {
		v := View{Service: serviceOf(2), Nodes: upNodes("n1")}
		v.Service.Spec.Annotations.Labels = map[string]string{policy.LabelDerived: policy.Inherit.String()}
		v.Service.Spec.Task.Runtime = &api.TaskSpec_Container{Container: &api.ContainerSpec{Labels: map[string]string{healthcheck.LabelInherit: "auto"}}}
		v.Tasks = []*api.Task{taskAt(1, "n1", api.TaskStateRunning, time.Hour), taskAt(2, "n1", api.TaskStateStarting, time.Second)}
		for _, task := range v.Tasks {
			task.Spec, task.ServiceAnnotations = v.Service.Spec.Task, v.Service.Spec.Annotations
		}
		reported.Put(&v.Tasks[0].Status)
		changes := Plan(v, epoch).Changes
		for _, change := range changes {
			v.Tasks[change.Update[0].Slot-1] = change.Update[0]
		}
		if again := Plan(v, epoch).Changes; len(again) > 0 {
			t.Errorf("%+v: further changes: %+v", reported, again)
		}
		v.Tasks = v.Tasks[1:] // the knowledge outlasts the task that has reported it
		for _, task := range []*api.Task{v.Tasks[0], snapshot.New(v, epoch).NewTask(snapshot.Key{Number: 1}).Encode()} {
			if got := policy.FitIn(task.ServiceAnnotations.Labels); got != want {
				t.Errorf("%+v: slot %d has the fit %d, want %d", reported, task.Slot, got, want)
			}
		}
		if labels := v.Service.Spec.Annotations.Labels; labels[policy.LabelDerived] != policy.Inherit.String() {
			t.Errorf("%+v: the spec has changed: %v", reported, labels)
		}
	}
}

func TestExitWithoutAPass(t *testing.T) {
	for state, want := range map[api.TaskState]policy.Fit{api.TaskStateCompleted: policy.ProbeWaived, api.TaskStateFailed: policy.ProbeUntried} {
		task := taskAt(1, "n1", state, time.Minute)
		task.Spec.Runtime = &api.TaskSpec_Container{Container: &api.ContainerSpec{Labels: map[string]string{healthcheck.LabelInherit: "auto"}}}
		condition.Condition{Health: condition.Pending, Stop: condition.Ended}.Put(&task.Status)
		if got := snapshot.New(View{Service: serviceOf(1), Tasks: []*api.Task{task}}, epoch).ProbeFit(); got != want {
			t.Errorf("%v: the fit %d, want %d", state, got, want)
		}
	}
}
