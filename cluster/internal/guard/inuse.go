// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"context"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/allocator"
	"satld/internal/model/jobrun"
	"satld/internal/model/stacks"
	"satld/internal/store/storepeek"
	"satld/orchestrator"
)

// SwarmKit protects only what the current specs of services refer to. These methods add what a rollout that has not completed needs.

func (l limited) RemoveSecret(ctx context.Context, r *api.RemoveSecretRequest) (*api.RemoveSecretResponse, error) {
	return checked(ctx, l, r, l.ControlServer.RemoveSecret, func(tx store.ReadTx) error {
		if s := store.GetSecret(tx, r.SecretID); s != nil {
			return checkUnused(tx, s.ID, "secret '"+s.Spec.Annotations.Name+"'", codes.InvalidArgument)
		}
		return nil
	})
}

func (l limited) RemoveConfig(ctx context.Context, r *api.RemoveConfigRequest) (*api.RemoveConfigResponse, error) {
	return checked(ctx, l, r, l.ControlServer.RemoveConfig, func(tx store.ReadTx) error {
		if c := store.GetConfig(tx, r.ConfigID); c != nil {
			return checkUnused(tx, c.ID, "config '"+c.Spec.Annotations.Name+"'", codes.InvalidArgument)
		}
		return nil
	})
}

// RemoveNetwork also refuses networks that contain containers without a task, which SwarmKit does not check.
func (l limited) RemoveNetwork(ctx context.Context, r *api.RemoveNetworkRequest) (*api.RemoveNetworkResponse, error) {
	return checked(ctx, l, r, l.ControlServer.RemoveNetwork, func(tx store.ReadTx) error {
		if user := allocator.NodeWithContainerIn(tx, r.NetworkID); user != "" {
			return status.Errorf(codes.FailedPrecondition, "network %s is in use by a container on node %s", r.NetworkID, user)
		}
		return checkUnused(tx, r.NetworkID, "network "+r.NetworkID, codes.FailedPrecondition)
	})
}

// checkUnused returns an error with SwarmKit's code if an old task, or the spec that a failed rollout or release returns to, refers to an object.
func checkUnused(tx store.ReadTx, id, what string, code codes.Code) error {
	uses := func(spec *api.TaskSpec) bool { return slices.Contains(referencesOf(spec), id) }
	for s := range storepeek.EachService(tx) {
		if uses(&s.Spec.Task) {
			return nil // SwarmKit refuses, and names all such services
		}
	}
	for s := range storepeek.EachService(tx) {
		needed := false
		for t := range storepeek.EachTaskOf(tx, s.ID) {
			wanted := t.DesiredState <= api.TaskStateRunning || jobrun.Active(t)
			needed = needed || wanted && uses(&t.Spec)
		}
		if fallback := orchestrator.Fallback(tx, s); needed || fallback != nil && uses(&fallback.Task) {
			return status.Errorf(code, "%s is in use by service %s, until its update has completed", what, s.Spec.Annotations.Name)
		}
	}
	for _, f := range stacks.Fallbacks(tx, orchestrator.Revisions) {
		if f.Needed && uses(&f.Spec.Task) {
			return status.Errorf(code, "%s is in use by service %s, until a release of stack %s has completed", what, f.Spec.Annotations.Name, stacks.Of(&f.Spec))
		}
	}
	return nil
}

// referencesOf returns the IDs of the networks, secrets and configs of a spec.
func referencesOf(spec *api.TaskSpec) (ids []string) {
	for _, n := range spec.Networks {
		ids = append(ids, n.Target)
	}
	if c := spec.GetContainer(); c != nil {
		for _, s := range c.Secrets {
			ids = append(ids, s.SecretID)
		}
		for _, c := range c.Configs {
			ids = append(ids, c.ConfigID)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
