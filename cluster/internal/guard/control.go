// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/cloudflare/cfssl/helpers"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/moby/swarmkit/v2/manager/controlapi"
	"github.com/moby/swarmkit/v2/manager/drivers"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/rpc"
	"satld/internal/model/reason"
	"satld/internal/model/stacks"
	"satld/internal/store/limits"
	"satld/internal/store/storepeek"
	"satld/raft"
)

// control is SwarmKit's control API with additional checks. It replaces the methods that need
// SwarmKit's own raft.
type control struct {
	api.ControlServer
	limited limited // the same as ControlServer
	store   *store.MemoryStore
	quorum  *rpc.Quorum
	log     *slog.Logger
}

var _ api.ControlServer = (*control)(nil)

func swarmKitControl(s *store.MemoryStore, sec *ca.SecurityConfig) api.ControlServer {
	return controlapi.NewServer(s, nil, sec, nil, drivers.New(nil))
}

func newControl(q *rpc.Quorum, sec *ca.SecurityConfig, log *slog.Logger) *control {
	l := limited{swarmKitControl(q.Raft.Store(), sec), q.Raft.Store(), newTurns()}
	return &control{ControlServer: l, limited: l, store: q.Raft.Store(), quorum: q, log: log}
}

// GetNode adds the manager's status to SwarmKit's answer.
func (c *control) GetNode(ctx context.Context, r *api.GetNodeRequest) (*api.GetNodeResponse, error) {
	resp, err := c.ControlServer.GetNode(ctx, r)
	if err == nil {
		resp.Node.ManagerStatus = c.quorum.Status(resp.Node.ID)
	}
	return resp, err
}

// ListNodes adds the managers' status to SwarmKit's answer.
func (c *control) ListNodes(ctx context.Context, r *api.ListNodesRequest) (*api.ListNodesResponse, error) {
	resp, err := c.ControlServer.ListNodes(ctx, r)
	if err == nil {
		for _, n := range resp.Nodes {
			n.ManagerStatus = c.quorum.Status(n.ID)
		}
	}
	return resp, err
}

// UpdateNode refuses to demote the last manager, and any manager if the others would then have
// no reachable majority. It also limits the size of the spec.
func (c *control) UpdateNode(ctx context.Context, r *api.UpdateNodeRequest) (*api.UpdateNodeResponse, error) {
	var node *api.Node
	c.store.View(func(tx store.ReadTx) { node = store.GetNode(tx, r.NodeID) })
	if node == nil || r.Spec == nil {
		return c.ControlServer.UpdateNode(ctx, r)
	}
	if err := limits.ObjectSpec.CheckChange("the spec of the node", limits.Size(&node.Spec), limits.Size(r.Spec)); err != nil {
		return nil, err
	}
	if r.Spec.DesiredRole != api.NodeRoleWorker || node.Spec.DesiredRole != api.NodeRoleManager {
		return c.ControlServer.UpdateNode(ctx, r)
	}
	if len(c.quorum.Raft.Members()) <= 1 {
		return nil, status.Error(codes.FailedPrecondition, "attempting to demote the last manager of the swarm")
	}
	if !raft.CanLeave(c.quorum.Raft.Members(), r.NodeID) {
		return nil, status.Error(codes.FailedPrecondition, "can't remove member from the raft: this would result in a loss of quorum")
	}
	return c.demote(r)
}

// demote does what SwarmKit's UpdateNode does, except for asking SwarmKit's raft.
func (c *control) demote(r *api.UpdateNodeRequest) (*api.UpdateNodeResponse, error) {
	if r.NodeVersion == nil {
		return nil, status.Error(codes.InvalidArgument, "a node's version is required")
	}
	var node *api.Node
	err := c.store.Update(func(tx store.Tx) error {
		node = store.GetNode(tx, r.NodeID)
		if node == nil {
			return status.Errorf(codes.NotFound, "node %s not found", r.NodeID)
		}
		node.Meta.Version = *r.NodeVersion
		node.Spec = *r.Spec.Copy()
		return store.UpdateNode(tx, node)
	})
	if errors.Is(err, store.ErrSequenceConflict) {
		return nil, status.Error(codes.InvalidArgument, reason.SequenceConflict.String())
	}
	if err != nil {
		return nil, err
	}
	return &api.UpdateNodeResponse{Node: node}, nil
}

// RemoveNode refuses managers, which must be demoted first, and nodes that are not Down.
// SwarmKit itself would remove a node that has not yet contacted a new dispatcher.
func (c *control) RemoveNode(ctx context.Context, r *api.RemoveNodeRequest) (*api.RemoveNodeResponse, error) {
	if c.quorum.Status(r.NodeID) != nil {
		return nil, status.Errorf(codes.FailedPrecondition,
			"node %s is a cluster manager and is a member of the raft cluster. It must be demoted to worker before removal", r.NodeID)
	}
	var node *api.Node
	c.store.View(func(tx store.ReadTx) { node = store.GetNode(tx, r.NodeID) })
	if node != nil && !r.Force && node.Status.State != api.NodeStatus_DOWN {
		return nil, status.Errorf(codes.FailedPrecondition, "node %s is not down and can't be removed", node.ID)
	}
	return c.ControlServer.RemoveNode(ctx, r)
}

// RemoveService removes a service, its revisions and the reports about its rollouts.
func (c *control) RemoveService(ctx context.Context, r *api.RemoveServiceRequest) (*api.RemoveServiceResponse, error) {
	resp, err := c.ControlServer.RemoveService(ctx, r)
	if err != nil {
		return nil, err
	}
	c.cleanUp(r.ServiceID)
	return resp, nil
}

// checkRootBegun returns an error while the clock is before the validity of a cluster's root.
func checkRootBegun(c *api.Cluster) error {
	roots, err := helpers.ParseCertificatesPEM(c.RootCA.CACert)
	if err != nil {
		return status.Errorf(codes.Internal, "read the cluster's root certificate: %v", err)
	}
	for _, root := range roots {
		if time.Now().Before(root.NotBefore) {
			return status.Errorf(codes.FailedPrecondition, "the cluster's root certificate is not valid before %s: check the leader's clock", root.NotBefore.Format(time.RFC3339))
		}
	}
	return nil
}

// limited is SwarmKit's control API with the checks of package limits. It leaves requests
// without a spec, or for an unknown object, for SwarmKit to refuse.
type limited struct {
	api.ControlServer
	store *store.MemoryStore
	turns *turns
}

// checked performs a write if check allows it.
func checked[Q, A any](ctx context.Context, l limited, in Q, write func(context.Context, Q) (*A, error), check func(store.ReadTx) error) (*A, error) {
	release, err := l.turns.alone(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	l.store.View(func(tx store.ReadTx) { err = check(tx) })
	if err != nil {
		return nil, err
	}
	return write(ctx, in)
}

func (l limited) CreateService(ctx context.Context, r *api.CreateServiceRequest) (*api.CreateServiceResponse, error) {
	if r.Spec != nil && stacks.Of(r.Spec) != "" { // the release so far must not get the new service
		if err := l.store.Update(func(tx store.Tx) error { return errors.Join(noteRelease(tx, r.Spec), restore(tx, r.Spec)) }); err != nil {
			return nil, err
		}
	}
	if release, ok := l.turns.share(ctx, l.store, r.Spec); ok {
		defer release()
		return l.ControlServer.CreateService(ctx, r)
	}
	return checked(ctx, l, r, l.createService, func(tx store.ReadTx) error {
		if r.Spec == nil {
			return nil
		}
		return cmp.Or(limits.CheckServices(tx, r.Spec), checkClaims(nil, r.Spec, storepeek.EachService(tx)))
	})
}

func (l limited) UpdateService(ctx context.Context, r *api.UpdateServiceRequest) (*api.UpdateServiceResponse, error) {
	return checked(ctx, l, r, l.updateService, func(tx store.ReadTx) error {
		old := store.GetService(tx, r.ServiceID)
		if old == nil || r.Spec == nil {
			return nil
		}
		next := r.Spec
		if r.Rollback == api.UpdateServiceRequest_PREVIOUS && old.PreviousSpec != nil {
			next = old.PreviousSpec
		}
		return cmp.Or(limits.CheckServices(tx, next), checkClaims(old, next, storepeek.EachService(tx)))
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

// UpdateCluster also refuses heartbeats that are too frequent. It names the clock if that keeps SwarmKit
// from loading the root.
func (l limited) UpdateCluster(ctx context.Context, r *api.UpdateClusterRequest) (*api.UpdateClusterResponse, error) {
	return checked(ctx, l, r, l.ControlServer.UpdateCluster, func(tx store.ReadTx) error {
		var early error
		if cluster := store.GetCluster(tx, r.ClusterID); cluster != nil {
			early = checkRootBegun(cluster)
		}
		if r.Spec == nil {
			return early
		}
		return cmp.Or(CheckHeartbeat(r.Spec), early, limits.CheckCluster(tx, r.Spec))
	})
}
