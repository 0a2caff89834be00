// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/status"

	"satld/internal/limits"
)

// limited is SwarmKit's control API with the checks of package limits. It leaves requests
// without a spec, or for an unknown object, for SwarmKit to refuse.
type limited struct {
	api.ControlServer
	store *store.MemoryStore
	// writing holds a value from a check until its write has ended. Otherwise concurrent
	// requests could exceed a limit together, or get the same published port, which SwarmKit
	// too checks before the transaction. Only the leader writes, so one lock is enough.
	writing chan struct{}
}

// checked performs a write if check allows it.
func checked[Q, A any](ctx context.Context, l limited, in Q, write func(context.Context, Q) (*A, error), check func(store.ReadTx) error) (_ *A, err error) {
	select {
	case l.writing <- struct{}{}:
		defer func() { <-l.writing }()
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	l.store.View(func(tx store.ReadTx) { err = check(tx) })
	if err != nil {
		return nil, err
	}
	return write(ctx, in)
}

func (l limited) CreateService(ctx context.Context, r *api.CreateServiceRequest) (*api.CreateServiceResponse, error) {
	return checked(ctx, l, r, l.ControlServer.CreateService, func(tx store.ReadTx) error {
		if r.Spec == nil {
			return nil
		}
		return limits.CheckServices(tx, r.Spec)
	})
}

func (l limited) UpdateService(ctx context.Context, r *api.UpdateServiceRequest) (*api.UpdateServiceResponse, error) {
	return checked(ctx, l, r, l.ControlServer.UpdateService, func(tx store.ReadTx) error {
		old := store.GetService(tx, r.ServiceID)
		if old == nil || r.Spec == nil {
			return nil
		}
		if r.Rollback == api.UpdateServiceRequest_PREVIOUS && old.PreviousSpec != nil {
			return limits.CheckServices(tx, old.PreviousSpec)
		}
		return limits.CheckServices(tx, r.Spec)
	})
}

func (l limited) CreateSecret(ctx context.Context, r *api.CreateSecretRequest) (*api.CreateSecretResponse, error) {
	return checked(ctx, l, r, l.ControlServer.CreateSecret, func(tx store.ReadTx) error {
		if r.Spec == nil {
			return nil
		}
		return limits.CheckPayload(tx, &r.Spec.Annotations, r.Spec.Data, r.Spec.Templating)
	})
}

func (l limited) UpdateSecret(ctx context.Context, r *api.UpdateSecretRequest) (*api.UpdateSecretResponse, error) {
	return checked(ctx, l, r, l.ControlServer.UpdateSecret, func(tx store.ReadTx) error {
		old := store.GetSecret(tx, r.SecretID)
		if old == nil || r.Spec == nil {
			return nil
		}
		return limits.CheckPayloadLabels(tx, &old.Spec.Annotations, &r.Spec.Annotations)
	})
}

func (l limited) CreateConfig(ctx context.Context, r *api.CreateConfigRequest) (*api.CreateConfigResponse, error) {
	return checked(ctx, l, r, l.ControlServer.CreateConfig, func(tx store.ReadTx) error {
		if r.Spec == nil {
			return nil
		}
		return limits.CheckPayload(tx, &r.Spec.Annotations, r.Spec.Data, r.Spec.Templating)
	})
}

func (l limited) UpdateConfig(ctx context.Context, r *api.UpdateConfigRequest) (*api.UpdateConfigResponse, error) {
	return checked(ctx, l, r, l.ControlServer.UpdateConfig, func(tx store.ReadTx) error {
		old := store.GetConfig(tx, r.ConfigID)
		if old == nil || r.Spec == nil {
			return nil
		}
		return limits.CheckPayloadLabels(tx, &old.Spec.Annotations, &r.Spec.Annotations)
	})
}

func (l limited) UpdateCluster(ctx context.Context, r *api.UpdateClusterRequest) (*api.UpdateClusterResponse, error) {
	return checked(ctx, l, r, l.ControlServer.UpdateCluster, func(tx store.ReadTx) error {
		if r.Spec == nil {
			return nil
		}
		return limits.CheckCluster(tx, r.Spec)
	})
}
