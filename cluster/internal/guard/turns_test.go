// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/store/limits"
)

// heldCreates lets creates wait between their check and their write.
type heldCreates struct {
	api.ControlServer
	waiting atomic.Int64
	proceed chan struct{}
}

func (h *heldCreates) CreateService(ctx context.Context, r *api.CreateServiceRequest) (*api.CreateServiceResponse, error) {
	h.waiting.Add(1)
	<-h.proceed
	return h.ControlServer.CreateService(ctx, r)
}

func TestConcurrentCreates(t *testing.T) {
	const requests = 4
	for name, c := range map[string]struct {
		change            func(*api.ServiceSpec)
		together, created int
	}{
		"small":     {func(*api.ServiceSpec) {}, requests, requests},
		"same name": {func(s *api.ServiceSpec) { s.Annotations.Name = "web" }, 1, 1},
		"same port": {func(s *api.ServiceSpec) {
			s.Endpoint = &api.EndpointSpec{Ports: []*api.PortConfig{{TargetPort: 80, PublishedPort: 80}}}
		}, 1, 1},
		"two fit": {func(s *api.ServiceSpec) {
			s.GetReplicated().Replicas = 200
			s.Task.GetContainer().Args = []string{strings.Repeat("x", int(limits.Workload().Bytes/500))}
		}, 2, 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := store.NewMemoryStore(nil)
				defer s.Close()
				if err := s.Update(func(tx store.Tx) error {
					return store.CreateNetwork(tx, &api.Network{ID: "ingress", Spec: api.NetworkSpec{Ingress: true}})
				}); err != nil {
					t.Fatal(err)
				}
				held := &heldCreates{ControlServer: swarmKitControl(s, nil), proceed: make(chan struct{})}
				l, results := limited{held, s, newTurns()}, make(chan error)
				for i := range requests {
					spec := &api.ServiceSpec{
						Annotations: api.Annotations{Name: fmt.Sprint("web", i)},
						Task:        api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{Image: "app"}}},
						Mode:        &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: 1}},
					}
					c.change(spec)
					go func() {
						_, err := l.CreateService(t.Context(), &api.CreateServiceRequest{Spec: spec})
						results <- err
					}()
				}
				synctest.Wait()
				together, created := int(held.waiting.Load()), 0
				close(held.proceed)
				for range requests {
					if err := <-results; err == nil {
						created++
					}
				}
				if together != c.together || created != c.created {
					t.Errorf("%d writes at a time, and %d services; want %d and %d", together, created, c.together, c.created)
				}
			})
		})
	}
}
