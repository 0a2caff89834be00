// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/internal/model/portaddr"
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
	resp, err := rehearseUpdate(ctx, snapshot, r)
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

// createService is SwarmKit's CreateService. SwarmKit would refuse ports that differ only in their addresses, so it
// creates a service with such ports in a copy of what it reads.
func (l limited) createService(ctx context.Context, r *api.CreateServiceRequest) (resp *api.CreateServiceResponse, err error) {
	if !choosesPorts(r.Spec) || r.Spec.Annotations.Labels[portaddr.Label] == "" {
		return l.ControlServer.CreateService(ctx, r)
	}
	err = l.store.Update(func(tx store.Tx) error {
		if resp, err = rehearseCreate(ctx, referable(tx, nil, r.Spec), r.Spec); err != nil {
			return err
		}
		return store.CreateService(tx, resp.Service)
	})
	if errors.Is(err, store.ErrNameConflict) {
		return nil, status.Errorf(codes.AlreadyExists, "%s: service %s already exists", err, r.Spec.Annotations.Name)
	}
	if err != nil {
		return nil, err
	}
	return resp, nil
}

// rehearseCreate returns the service that SwarmKit would create. The caller checks the numbers of its ports.
func rehearseCreate(ctx context.Context, snapshot *api.StoreSnapshot, spec *api.ServiceSpec) (*api.CreateServiceResponse, error) {
	resp, err := rehearse(ctx, snapshot, api.ControlServer.CreateService, &api.CreateServiceRequest{Spec: withoutNumbers(spec)})
	if err == nil {
		resp.Service.Spec.Endpoint = spec.Endpoint.Copy()
	}
	return resp, err
}

// rehearseUpdate is like rehearseCreate, for an update.
func rehearseUpdate(ctx context.Context, snapshot *api.StoreSnapshot, r *api.UpdateServiceRequest) (*api.UpdateServiceResponse, error) {
	hidden := *r
	hidden.Spec = withoutNumbers(r.Spec)
	resp, err := rehearse(ctx, snapshot, api.ControlServer.UpdateService, &hidden)
	if err == nil && r.Rollback != api.UpdateServiceRequest_PREVIOUS { // that takes the stored spec
		resp.Service.Spec.Endpoint = r.Spec.Endpoint.Copy()
	}
	return resp, err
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
	if old != nil {
		s.Services = []*api.Service{old.Copy()}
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
