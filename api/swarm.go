// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"fmt"
	"net/http"
	"reflect"

	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/daemon/cluster/convert"
	"github.com/moby/swarmkit/v2/api"

	"satld/cluster"
	"satld/internal/limits"
)

// swarmHandler serves /swarm.
type swarmHandler struct {
	cluster interface {
		clusterControl
		clusterMembership
	}
	access clusterAccess
}

func (h *swarmHandler) routes(r routes) {
	managers := r.managersOnly()
	managers.get("/swarm", h.inspect)
	// These also work on a node that has lost its cluster.
	alone := r.whileLoading()
	alone.post("/swarm/init", h.init)
	alone.post("/swarm/leave", h.leave)
	r.post("/swarm/join", h.join)
	managers.post("/swarm/update", h.update)
	managers.get("/swarm/unlockkey", h.unlockKey)
	alone.post("/swarm/unlock", h.unlock)
}

// unlock lets a locked manager continue its start.
func (h *swarmHandler) unlock(w http.ResponseWriter, r *http.Request) error {
	var in swarm.UnlockRequest
	if err := decodeJSON(w, r, &in); err != nil {
		return err
	}
	return h.cluster.Unlock(r.Context(), in.UnlockKey)
}

// unlockKey returns the key that managers need after a restart, "" without autolock. They start to use
// it when the client has it; this one has done so at the end of the response.
func (h *swarmHandler) unlockKey(w http.ResponseWriter, r *http.Request) error {
	key, err := h.cluster.UnlockKey()
	if err != nil {
		return err
	}
	if err := writeJSON(w, http.StatusOK, &swarm.UnlockKeyResponse{UnlockKey: key}); err != nil {
		return err
	}
	if err := http.NewResponseController(w).Flush(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), controlTimeout)
	defer cancel()
	return h.cluster.UseUnlockKey(ctx)
}

// init makes this node a cluster of its own, with the settings in the request, and returns its ID.
// See cluster.Node.Init.
func (h *swarmHandler) init(w http.ResponseWriter, r *http.Request) error {
	var in swarm.InitRequest
	if err := decodeJSON(w, r, &in); err != nil {
		return err
	}
	options, err := initOptions(&in)
	if err != nil {
		return err
	}
	if in.AutoLockManagers {
		in.Spec.EncryptionConfig.AutoLockManagers = true
	}
	availability, err := availabilityOf(in.Availability)
	if err != nil {
		return err
	}
	if err := limits.ObjectSpec.Check("the spec of the cluster", limits.Size(&in)); err != nil {
		return err
	}
	named := in.Spec
	if err := admitSwarm(&named, &swarm.Spec{Annotations: swarm.Annotations{Name: named.Name}}); err != nil {
		return err
	}
	if in.ForceNewCluster {
		if err := h.cluster.ForceNewCluster(r.Context()); err != nil {
			return err
		}
	} else {
		if err := h.access.wait(r.Context(), storeLoaded); err != nil {
			return err
		}
		if err := h.cluster.Init(r.Context(), options); err != nil {
			return err
		}
	}
	if err := h.access.wait(r.Context(), leaderElected); err != nil {
		return err
	}
	err = h.setAvailability(r.Context(), availability)
	if err == nil && !reflect.DeepEqual(in.Spec, swarm.Spec{}) {
		err = h.change(r.Context(), in.Spec, api.KeyRotation{}, func(swarm.Swarm) bool { return true })
	}
	if err != nil {
		return fmt.Errorf("the cluster was created, but its settings could not be applied: %w", err)
	}
	return writeJSON(w, http.StatusOK, h.cluster.NodeID())
}

// setAvailability changes the availability of this node.
func (h *swarmHandler) setAvailability(ctx context.Context, to api.NodeSpec_Availability) error {
	if to == api.NodeAvailabilityActive {
		return nil
	}
	return updateLoop(ctx, func() error {
		got, err := h.cluster.Control().GetNode(ctx, &api.GetNodeRequest{NodeID: h.cluster.NodeID()})
		if err != nil {
			return err
		}
		next := got.Node.Spec.Copy()
		next.Availability = to
		_, err = h.cluster.Control().UpdateNode(ctx, &api.UpdateNodeRequest{NodeID: got.Node.ID, Spec: next, NodeVersion: &got.Node.Meta.Version})
		return err
	})
}

// join makes this node a member of another cluster, and returns once it is accepted.
func (h *swarmHandler) join(w http.ResponseWriter, r *http.Request) error {
	var in swarm.JoinRequest
	if err := decodeJSON(w, r, &in); err != nil {
		return err
	}
	availability, err := availabilityOf(in.Availability)
	if err != nil {
		return err
	}
	return h.cluster.Join(r.Context(), cluster.JoinOptions{
		Addresses: addresses(in.ListenAddr, in.AdvertiseAddr, in.DataPathAddr),
		Managers:  in.RemoteAddrs, Token: in.JoinToken, Availability: availability,
	})
}

// leave takes this node out of its cluster. Until the next init or join it is in none.
func (h *swarmHandler) leave(_ http.ResponseWriter, r *http.Request) error {
	force, err := queryStrictBool(r, "force")
	if err != nil {
		return err
	}
	return h.cluster.Leave(r.Context(), force)
}

// clusterObject returns the store's cluster object without its secrets.
func clusterObject(ctx context.Context, control api.ControlClient) (*api.Cluster, error) {
	resp, err := control.ListClusters(ctx, &api.ListClustersRequest{}, anySize)
	if err != nil {
		return nil, err
	}
	if len(resp.Clusters) == 0 {
		return nil, errUnavailable("This node is not part of a swarm")
	}
	return resp.Clusters[0], nil
}

// renderSwarm renders the cluster. Its version changes only with its spec.
func renderSwarm(c *api.Cluster) swarm.Swarm {
	out := convert.SwarmFromGRPC(*c)
	out.Version.Index = specIndex(out.Spec)
	return out
}

func (h *swarmHandler) inspect(w http.ResponseWriter, r *http.Request) error {
	c, err := clusterObject(r.Context(), h.cluster.Control())
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, renderSwarm(c))
}

// update changes labels, task history, heartbeat, certificate expiry and autolock, and rotates
// join tokens and the unlock key.
func (h *swarmHandler) update(w http.ResponseWriter, r *http.Request) error {
	var in struct {
		swarm.Spec
		EncryptionConfig struct{ AutoLockManagers *bool } // nil if the client left it out
	}
	if err := decodeJSON(w, r, &in); err != nil {
		return err
	}
	version, err := queryVersion(r, "swarm")
	if err != nil {
		return err
	}
	var rotate [3]bool
	for i, name := range []string{"rotateWorkerToken", "rotateManagerToken", "rotateManagerUnlockKey"} {
		if rotate[i], err = queryStrictBool(r, name); err != nil {
			return err
		}
	}
	spec := in.Spec
	if autolock := in.EncryptionConfig.AutoLockManagers; autolock != nil {
		spec.EncryptionConfig.AutoLockManagers = *autolock
	} else if rotate[2] { // a request for a new key must not turn autolock off
		current, err := clusterObject(r.Context(), h.cluster.Control())
		if err != nil {
			return err
		}
		spec.EncryptionConfig.AutoLockManagers = current.Spec.EncryptionConfig.AutoLockManagers
	}
	if rotate[2] && !spec.EncryptionConfig.AutoLockManagers {
		return errInvalid("cannot rotate the unlock key: autolock is not turned on")
	}
	return h.change(r.Context(), spec, api.KeyRotation{WorkerJoinToken: rotate[0], ManagerJoinToken: rotate[1], ManagerUnlockKey: rotate[2]},
		func(now swarm.Swarm) bool { return now.Version.Index == version })
}

// change updates the cluster's spec, unless may returns false for the current one.
func (h *swarmHandler) change(ctx context.Context, spec swarm.Spec, rotate api.KeyRotation, may func(now swarm.Swarm) bool) error {
	err := updateLoop(ctx, func() error {
		current, err := clusterObject(ctx, h.cluster.Control())
		if err != nil {
			return err
		}
		shown := renderSwarm(current)
		if !may(shown) {
			return staleVersion{}
		}
		if err := admitSwarm(&spec, &shown.Spec); err != nil {
			return err
		}
		next, err := convert.MergeSwarmSpecToGRPC(spec, *current.Spec.Copy())
		if err != nil {
			return errInvalid("%v", err)
		}
		next.Annotations.Labels = spec.Labels
		_, err = h.cluster.Control().UpdateCluster(ctx, &api.UpdateClusterRequest{
			ClusterID: current.ID, Spec: &next, ClusterVersion: &current.Meta.Version, Rotation: rotate,
		})
		return err
	})
	if err == nil && !spec.EncryptionConfig.AutoLockManagers {
		err = h.cluster.UseUnlockKey(ctx) // none
	}
	return err
}

// admitSwarm refuses changes of settings that satld does not support. A zero value
// means that the client did not change the setting.
func admitSwarm(spec, current *swarm.Spec) error {
	if spec.Name == "" {
		spec.Name = current.Name
	}
	if value, set := spec.Labels[cluster.LabelNameVIP]; set && checkBoolean(value) != "" {
		return errInvalid("label %s %s", cluster.LabelNameVIP, checkBoolean(value))
	}
	switch {
	case spec.Name != current.Name:
		return errInvalid(`swarm spec must be named "default"`)
	case !keepsFixed(spec.Raft, current.Raft):
		return errNotSupported("changing the ticks of raft or its number of old snapshots is not supported")
	case len(spec.CAConfig.ExternalCAs) > 0:
		return errNotSupported("external certificate authorities are not supported")
	case spec.TaskDefaults.LogDriver != nil:
		return errNotSupported("a default log driver for tasks is not supported")
	}
	return nil
}

// keepsFixed reports whether a spec leaves the raft settings as they are that cannot be changed.
// Clients may send Docker's defaults, which satld shows too.
func keepsFixed(spec, current swarm.RaftConfig) bool {
	same := func(wanted, now, standard int) bool { return wanted == 0 || wanted == now || wanted == standard }
	old := func(c swarm.RaftConfig) int {
		if c.KeepOldSnapshots == nil {
			return 0
		}
		return int(*c.KeepOldSnapshots)
	}
	return same(spec.ElectionTick, current.ElectionTick, 10) && same(spec.HeartbeatTick, current.HeartbeatTick, 1) &&
		same(old(spec), old(current), 1)
}
