// SPDX-License-Identifier: BSD-2-Clause

package converge

import (
	"cmp"
	"context"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"

	"satld/api/satl"
	"satld/internal/model/progress"
)

// changed is a service that a command has created or updated.
type changed struct {
	progress.Service
	id      string
	before  *swarm.Service // nil if it is new
	written time.Time
}

// NotingClient records the services that are created or updated through it.
type NotingClient struct {
	client.APIClient
	inspected map[string]*swarm.Service // by ID
	services  []*changed
}

// ServiceInspectWithRaw implements client.ServiceAPIClient. Each update begins with it.
func (c *NotingClient) ServiceInspectWithRaw(ctx context.Context, name string, o swarm.ServiceInspectOptions) (swarm.Service, []byte, error) {
	service, raw, err := c.APIClient.ServiceInspectWithRaw(ctx, name, o)
	if err == nil {
		c.inspected[service.ID] = &service
	}
	return service, raw, err
}

// ServiceCreate implements client.ServiceAPIClient.
func (c *NotingClient) ServiceCreate(ctx context.Context, spec swarm.ServiceSpec, o swarm.ServiceCreateOptions) (swarm.ServiceCreateResponse, error) {
	sent := time.Now()
	created, err := c.APIClient.ServiceCreate(ctx, spec, o)
	if err == nil {
		c.note(created.ID, spec.Name, sent)
	}
	return created, err
}

// ServiceUpdate implements client.ServiceAPIClient.
func (c *NotingClient) ServiceUpdate(ctx context.Context, id string, v swarm.Version, spec swarm.ServiceSpec, o swarm.ServiceUpdateOptions) (swarm.ServiceUpdateResponse, error) {
	sent := time.Now()
	updated, err := c.APIClient.ServiceUpdate(ctx, id, v, spec, o)
	if err == nil {
		c.note(id, spec.Name, sent)
	}
	return updated, err
}

// NoteUpdate records an inspected service that was changed in another way.
func (c *NotingClient) NoteUpdate(id, name string) { c.note(id, name, time.Now()) }

func (c *NotingClient) note(id, name string, sent time.Time) {
	pending := progress.Service{Name: cmp.Or(name, id), Outcome: progress.Outcome{Result: satl.ResultPending}}
	c.services = append(c.services, &changed{Service: pending, id: id, before: c.inspected[id], written: sent})
}
