// SPDX-License-Identifier: BSD-2-Clause

package history

import (
	"fmt"
	"testing"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
)

func TestDeploys(t *testing.T) {
	t0 := time.Unix(1e9, 0)
	now := t0
	svc := &api.Service{
		Meta: api.Meta{CreatedAt: &gogotypes.Timestamp{Seconds: now.Unix()}}, SpecVersion: &api.Version{},
		Spec: api.ServiceSpec{Task: api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{Image: "a"}}}},
	}
	d := deployed{}.after(svc, now)
	update := func(after time.Duration, change func(*api.ServiceSpec)) {
		old := svc
		svc, now = old.Copy(), now.Add(after)
		svc.PreviousSpec, svc.PreviousSpecVersion, svc.UpdateStatus = &old.Spec, old.SpecVersion, nil
		svc.SpecVersion.Index++
		svc.Meta.UpdatedAt = &gogotypes.Timestamp{Seconds: now.Unix()}
		change(&svc.Spec)
		d = d.after(svc, now)
	}
	check := func(when string, d deployed, want string) {
		t.Helper()
		got := ""
		for _, x := range d.deploys {
			got += fmt.Sprintf("[%v v%d %s]", x.At.Sub(t0), x.Version, x.Image)
		}
		if got != want {
			t.Errorf("%s: %s, want %s", when, got, want)
		}
	}
	scale := func(s *api.ServiceSpec) {
		s.Mode = &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: svc.SpecVersion.Index}}
	}

	update(time.Minute, func(s *api.ServiceSpec) { s.Task.GetContainer().Image = "b" })
	svc.UpdateStatus = &api.UpdateStatus{StartedAt: svc.Meta.UpdatedAt}
	check("a manager that has just started", deployed{}.after(svc, now), "[0s v1 a][1m0s v2 b]")
	update(time.Minute, scale)
	check("scaled", d, "[0s v1 a][1m0s v2 b]")
	update(time.Minute, func(s *api.ServiceSpec) { s.Endpoint = &api.EndpointSpec{Ports: []*api.PortConfig{{TargetPort: 80}}} })
	update(Span-2*time.Minute, scale)
	check("an hour later", d, "[3m0s v4 b]")
	for range 2 * maxDeploys {
		update(time.Second, func(s *api.ServiceSpec) { s.Task.ForceUpdate++ })
	}
	if len(d.deploys) != maxDeploys || !d.deploys[maxDeploys-1].At.Equal(now) {
		t.Errorf("after many: %v", d.deploys)
	}

	created := &api.Service{ID: "again", Meta: api.Meta{CreatedAt: svc.Meta.UpdatedAt}, SpecVersion: &api.Version{}, Spec: svc.Spec}
	if d = d.after(created, now); len(d.deploys) != maxDeploys || d.deploys[maxDeploys-1].Version != 1 || len(d.earlier) != 1 {
		t.Errorf("after down and up: %+v", d)
	}
	if d = d.after(created, now.Add(Span)); len(d.earlier) != 0 {
		t.Errorf("an hour after that: %+v", d)
	}
}
