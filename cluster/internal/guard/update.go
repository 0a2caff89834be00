// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/revision"
	"satld/internal/store/storepeek"
	"satld/orchestrator"
)

// UpdateService makes sure that this node still leads if the update needed no write, which would have shown that.
func (c *control) UpdateService(ctx context.Context, r *api.UpdateServiceRequest) (*api.UpdateServiceResponse, error) {
	resp, err := c.ControlServer.UpdateService(ctx, r)
	if err == nil && resp.Service.Meta.Version == *r.ServiceVersion {
		err = c.quorum.Raft.VerifyLeader(ctx)
	}
	return resp, err
}

// updateService is SwarmKit's UpdateService with the corrections of orchestrator.StoreUpdate. SwarmKit has no
// hook in its transaction, so it updates a copy of what it reads, and the result is written in one step.
func (l limited) updateService(ctx context.Context, r *api.UpdateServiceRequest) (*api.UpdateServiceResponse, error) {
	var snapshot *api.StoreSnapshot
	l.store.View(func(tx store.ReadTx) { snapshot = referable(tx, storepeek.Service(tx, r.ServiceID), r.Spec) })
	resp, err := rehearse(ctx, snapshot, api.ControlServer.UpdateService, r)
	if err != nil {
		return nil, err
	}
	err = l.store.Update(func(tx store.Tx) error {
		updated := resp.Service
		write := func() error { return orchestrator.StoreUpdate(tx, updated, r.Rollback, time.Now()) }
		if revision.Same(updated.PreviousSpec, &updated.Spec) {
			return write()
		}
		return asRelease(tx, &updated.Spec, write)
	})
	if err != nil {
		return nil, err
	}
	return resp, nil
}

// rehearse calls a method of SwarmKit's control API on a temporary store.
func rehearse[Q, A any](ctx context.Context, snapshot *api.StoreSnapshot, method func(api.ControlServer, context.Context, Q) (*A, error), in Q) (*A, error) {
	scratch := store.NewMemoryStore(nil)
	defer scratch.Close()
	if err := scratch.Restore(snapshot); err != nil {
		return nil, fmt.Errorf("copy the store: %w", err)
	}
	return method(swarmKitControl(scratch, nil), ctx, in)
}

// referable returns copies of the objects against which SwarmKit checks a spec. old is nil for a new service.
func referable(tx store.ReadTx, old *api.Service, spec *api.ServiceSpec) *api.StoreSnapshot {
	var s api.StoreSnapshot
	if spec == nil {
		return &s
	}
	if old == nil {
		old = &api.Service{}
	} else {
		s.Services = []*api.Service{old.Copy()}
	}
	publishes := spec.Endpoint != nil && len(spec.Endpoint.Ports) > 0
	if publishes && !reflect.DeepEqual(spec.Endpoint, old.Spec.Endpoint) {
		for other := range storepeek.EachService(tx) {
			if other.ID != old.ID && (other.Endpoint != nil || other.Spec.Endpoint != nil) {
				s.Services = append(s.Services, &api.Service{
					ID: other.ID, Endpoint: other.Endpoint.Copy(),
					Spec: api.ServiceSpec{Annotations: api.Annotations{Name: other.Spec.Annotations.Name}, Endpoint: other.Spec.Endpoint.Copy()},
				})
			}
		}
	}
	uses := referencesOf(&spec.Task)
	for n := range storepeek.EachNetwork(tx) {
		if n.Spec.Ingress || slices.Contains(uses, n.ID) {
			s.Networks = append(s.Networks, n.Copy())
		}
	}
	for _, id := range uses {
		if secret := store.GetSecret(tx, id); secret != nil {
			s.Secrets = append(s.Secrets, secret)
		}
		if config := store.GetConfig(tx, id); config != nil {
			s.Configs = append(s.Configs, config)
		}
	}
	return &s
}
