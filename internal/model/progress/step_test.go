// SPDX-License-Identifier: BSD-2-Clause

package progress

import (
	"testing"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
)

func TestOldTasksCountAsServing(t *testing.T) {
	s := seen{Before: &swarm.Service{}, Diagnosis: &satl.Diagnosis{State: satl.Updating, Serving: 4, Desired: 3}}
	s.Service.Spec.Mode.Replicated = &swarm.ReplicatedService{Replicas: new(uint64(3))}
	if got := s.decoded().judge().Text; got != "3/3 tasks serving, 0 new" {
		t.Errorf("before the rollout has begun: %s", got)
	}
	s.Service.UpdateStatus = &swarm.UpdateStatus{State: swarm.UpdateStateUpdating, Message: "update in progress"}
	if got := s.decoded().judge().Text; got != "update in progress; 3/3 tasks serving, 0 new" {
		t.Errorf("during the rollout: %s", got)
	}
}
