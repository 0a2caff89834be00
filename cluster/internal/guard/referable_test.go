// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
)

// Each service of a Compose file has an EndpointSpec. Without ports, its rehearsal copies no other service.
func TestOnlyPortsNeedOtherServices(t *testing.T) {
	s := store.NewMemoryStore(nil)
	defer s.Close()
	published := &api.EndpointSpec{Ports: []*api.PortConfig{{PublishedPort: 80}}}
	other := &api.Service{ID: "other", Spec: api.ServiceSpec{Annotations: api.Annotations{Name: "other"}, Endpoint: published}}
	if err := s.Update(func(tx store.Tx) error { return store.CreateService(tx, other) }); err != nil {
		t.Fatal(err)
	}
	s.View(func(tx store.ReadTx) {
		for want, endpoint := range []*api.EndpointSpec{{}, published} {
			if got := len(referable(tx, nil, &api.ServiceSpec{Endpoint: endpoint}).Services); got != want {
				t.Errorf("with %d ports, %d services are copied, want %d", len(endpoint.Ports), got, want)
			}
		}
	})
}
