// SPDX-License-Identifier: BSD-2-Clause

package progress

import (
	"cmp"
	"strings"
	"time"

	"github.com/docker/docker/api/types/swarm"
	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/rolloutstate"
)

// SightOf returns what a client sees of a service, without its tasks. before is nil if the service is new.
func SightOf(before *swarm.Service, now swarm.Service) Sight {
	s := Sight{Service: decodeService(now)}
	if before != nil {
		s.Existed, s.Before = true, rolloutstate.FromAPI(before.UpdateStatus)
	}
	return s
}

// SlotsOf returns the tasks of a client's service, with a slot for each node if that is global, and how many slots there should be.
func SlotsOf(service swarm.Service, tasks []swarm.Task) (_ []*api.Task, desired uint64) {
	return Sight{Service: decodeService(service), Tasks: DecodeTasks(tasks...)}.slots()
}

// RestartCondition returns when the tasks of a service are restarted.
func RestartCondition(s swarm.Service) swarm.RestartPolicyCondition {
	return cmp.Or(cmp.Or(s.Spec.TaskTemplate.RestartPolicy, &swarm.RestartPolicy{}).Condition, swarm.RestartPolicyConditionAny)
}

var restartConditions = map[swarm.RestartPolicyCondition]api.RestartPolicy_RestartCondition{
	swarm.RestartPolicyConditionNone:      api.RestartOnNone,
	swarm.RestartPolicyConditionOnFailure: api.RestartOnFailure,
	swarm.RestartPolicyConditionAny:       api.RestartOnAny,
}

// decodeService returns the parts of a service that this package reads.
func decodeService(in swarm.Service) api.Service {
	out := api.Service{ID: in.ID, UpdateStatus: rolloutstate.FromAPI(in.UpdateStatus).Status(), Endpoint: &api.Endpoint{}}
	if out.UpdateStatus != nil {
		out.UpdateStatus.Message = in.UpdateStatus.Message
	}
	if in.JobStatus != nil {
		out.JobStatus = &api.JobStatus{JobIteration: api.Version{Index: in.JobStatus.JobIteration.Index}}
	}
	for _, p := range in.Endpoint.Ports {
		out.Endpoint.Ports = append(out.Endpoint.Ports, &api.PortConfig{TargetPort: p.TargetPort, PublishedPort: p.PublishedPort})
	}
	policy, update := valueOf(in.Spec.TaskTemplate.RestartPolicy), valueOf(in.Spec.UpdateConfig)
	out.Spec.Annotations = api.Annotations{Name: in.Spec.Name, Labels: in.Spec.Labels}
	out.Spec.Update = &api.UpdateConfig{Monitor: gogotypes.DurationProto(update.Monitor)}
	out.Spec.Task.Restart = &api.RestartPolicy{
		Condition: restartConditions[RestartCondition(in)], MaxAttempts: valueOf(policy.MaxAttempts), Window: gogotypes.DurationProto(valueOf(policy.Window)),
	}
	switch mode := in.Spec.Mode; {
	case mode.Replicated != nil:
		out.Spec.Mode = &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: valueOf(mode.Replicated.Replicas)}}
	case mode.Global != nil:
		out.Spec.Mode = &api.ServiceSpec_Global{Global: &api.GlobalService{}}
	case mode.ReplicatedJob != nil:
		total := *cmp.Or(mode.ReplicatedJob.TotalCompletions, mode.ReplicatedJob.MaxConcurrent, new(uint64(1)))
		out.Spec.Mode = &api.ServiceSpec_ReplicatedJob{ReplicatedJob: &api.ReplicatedJob{TotalCompletions: total}}
	case mode.GlobalJob != nil:
		out.Spec.Mode = &api.ServiceSpec_GlobalJob{GlobalJob: &api.GlobalJob{}}
	}
	return out
}

// DecodeTasks returns the parts of a client's tasks that this package reads.
func DecodeTasks(tasks ...swarm.Task) (all []*api.Task) {
	for _, in := range tasks {
		out := &api.Task{
			ID: in.ID, NodeID: in.NodeID, Slot: uint64(max(in.Slot, 0)), DesiredState: decodeState(in.DesiredState), Meta: api.Meta{CreatedAt: stampOf(in.CreatedAt)},
			Status: api.TaskStatus{State: decodeState(in.Status.State), Timestamp: stampOf(in.Status.Timestamp), Err: in.Status.Err},
		}
		if c := in.Status.ContainerStatus; c != nil {
			out.Status.RuntimeStatus = &api.TaskStatus_Container{Container: &api.ContainerStatus{PID: int32(c.PID)}} //nolint:gosec // it comes from an int32
		}
		if in.JobIteration != nil {
			out.JobIteration = &api.Version{Index: in.JobIteration.Index}
		}
		all = append(all, out)
	}
	return all
}

func decodeState(state swarm.TaskState) api.TaskState {
	return api.TaskState(api.TaskState_value[strings.ToUpper(string(state))])
}

func stampOf(at time.Time) *gogotypes.Timestamp {
	return &gogotypes.Timestamp{Seconds: at.Unix(), Nanos: int32(at.Nanosecond())} //nolint:gosec // it is less than 1e9
}

func valueOf[T any](optional *T) T { return *cmp.Or(optional, new(T)) }
