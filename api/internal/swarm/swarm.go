// SPDX-License-Identifier: BSD-2-Clause

// Package swarm serves /swarm and the backups of the cluster.
package swarm

import (
	"archive/tar"
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"strconv"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/daemon/cluster/convert"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/admit"
	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/cluster"
	"satld/cluster/access"
	"satld/cluster/objects"
	"satld/internal/fault"
	"satld/internal/limits"
)

// Cluster changes which cluster this node belongs to.
type Cluster interface {
	objects.Control
	Init(ctx context.Context, o cluster.InitOptions) error
	ForceNewCluster(ctx context.Context) error
	Join(ctx context.Context, j cluster.JoinOptions) error
	Leave(ctx context.Context, force bool) error
	// Unlock lets a locked manager continue. UnlockKey returns the key for that, "" without autolock.
	Unlock(ctx context.Context, key string) error
	UnlockKey() (string, error)
	// UseUnlockKey is called when a client has read the key. Managers do not use the key before.
	UseUnlockKey(ctx context.Context) error
	UsesUnlockKey() bool
	// Backup writes an archive that the cluster can be restored from, encrypted with a passphrase or,
	// if that is "", with the unlock key.
	Backup(w io.Writer, passphrase string, now time.Time) error
}

// Handler serves the cluster as a whole.
type Handler struct {
	Cluster Cluster
	Gate    access.Gate
}

// Routes registers the routes.
func (h *Handler) Routes(r httpx.Router) {
	managers := r.ManagersOnly()
	managers.Get("/swarm", h.inspect)
	// These also work on a node that has lost its cluster.
	alone := r.WhileLoading()
	alone.Post("/swarm/init", h.init)
	alone.Post("/swarm/leave", h.leave)
	r.Post("/swarm/join", h.join)
	managers.Post("/swarm/update", h.update)
	managers.Get("/swarm/unlockkey", h.unlockKey)
	alone.Post("/swarm/unlock", h.unlock)

	managers.WhileLoading().Post("/satl/v1/swarm/backup", h.backup) // it needs no leader
	managers.WhileLoading().Get("/satl/v1/swarm/backup", h.backup)
}

// unlock lets a locked manager continue its start.
func (h *Handler) unlock(w http.ResponseWriter, r *http.Request) error {
	var in swarm.UnlockRequest
	if err := httpx.DecodeJSON(w, r, &in); err != nil {
		return err
	}
	return h.Cluster.Unlock(r.Context(), in.UnlockKey)
}

// unlockKey returns the key that managers need after a restart, "" without autolock. They start to use
// it when the client has it; this one has done so at the end of the response.
func (h *Handler) unlockKey(w http.ResponseWriter, r *http.Request) error {
	key, err := h.Cluster.UnlockKey()
	if err != nil {
		return err
	}
	if err := httpx.WriteJSON(w, http.StatusOK, &swarm.UnlockKeyResponse{UnlockKey: key}); err != nil {
		return err
	}
	if err := http.NewResponseController(w).Flush(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), httpx.ControlTimeout)
	defer cancel()
	return h.Cluster.UseUnlockKey(ctx)
}

// init makes this node a cluster of its own, with the settings in the request, and returns its ID.
// See cluster.Node.Init.
func (h *Handler) init(w http.ResponseWriter, r *http.Request) error {
	var in swarm.InitRequest
	if err := httpx.DecodeJSON(w, r, &in); err != nil {
		return err
	}
	options, err := admit.InitOptions(&in)
	if err != nil {
		return err
	}
	if in.AutoLockManagers {
		in.Spec.EncryptionConfig.AutoLockManagers = true
	}
	availability, err := admit.Availability(in.Availability)
	if err != nil {
		return err
	}
	if err := limits.ObjectSpec.Check("the spec of the cluster", limits.Size(&in)); err != nil {
		return err
	}
	named := in.Spec
	if err := admit.Swarm(&named, &swarm.Spec{Annotations: swarm.Annotations{Name: named.Name}}); err != nil {
		return err
	}
	if in.ForceNewCluster {
		if err := h.Cluster.ForceNewCluster(r.Context()); err != nil {
			return err
		}
	} else {
		if err := h.Gate.Loaded(r.Context()); err != nil {
			return err
		}
		if err := h.Cluster.Init(r.Context(), options); err != nil {
			return err
		}
	}
	if err := h.Gate.Ready(r.Context()); err != nil {
		return err
	}
	err = h.setAvailability(r.Context(), availability)
	if err == nil && !reflect.DeepEqual(in.Spec, swarm.Spec{}) {
		err = h.change(r.Context(), in.Spec, api.KeyRotation{}, func(swarm.Swarm) bool { return true })
	}
	if err != nil {
		return fmt.Errorf("the cluster was created, but its settings could not be applied: %w", err)
	}
	return httpx.WriteJSON(w, http.StatusOK, h.Cluster.NodeID())
}

// setAvailability changes the availability of this node.
func (h *Handler) setAvailability(ctx context.Context, to api.NodeSpec_Availability) error {
	if to == api.NodeAvailabilityActive {
		return nil
	}
	return objects.UpdateNode(ctx, h.Cluster, h.Cluster.NodeID(), func(n *api.Node) (bool, error) {
		n.Spec.Availability = to
		return true, nil
	})
}

// join makes this node a member of another cluster, and returns once it is accepted.
func (h *Handler) join(w http.ResponseWriter, r *http.Request) error {
	var in swarm.JoinRequest
	if err := httpx.DecodeJSON(w, r, &in); err != nil {
		return err
	}
	availability, err := admit.Availability(in.Availability)
	if err != nil {
		return err
	}
	return h.Cluster.Join(r.Context(), cluster.JoinOptions{
		Addresses: admit.Addresses(in.ListenAddr, in.AdvertiseAddr, in.DataPathAddr),
		Managers:  in.RemoteAddrs, Token: in.JoinToken, Availability: availability,
	})
}

// leave takes this node out of its cluster. Until the next init or join it is in none.
func (h *Handler) leave(_ http.ResponseWriter, r *http.Request) error {
	force, err := httpx.QueryStrictBool(r, "force")
	if err != nil {
		return err
	}
	return h.Cluster.Leave(r.Context(), force)
}

func (h *Handler) inspect(w http.ResponseWriter, r *http.Request) error {
	c, err := objects.ClusterObject(r.Context(), h.Cluster)
	if err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusOK, objects.Swarm(c))
}

// update changes labels, task history, heartbeat, certificate expiry and autolock, and rotates
// join tokens and the unlock key.
func (h *Handler) update(w http.ResponseWriter, r *http.Request) error {
	var in struct {
		swarm.Spec
		EncryptionConfig struct{ AutoLockManagers *bool } // nil if the client left it out
	}
	if err := httpx.DecodeJSON(w, r, &in); err != nil {
		return err
	}
	version, err := httpx.QueryVersion(r, "swarm")
	if err != nil {
		return err
	}
	var rotate [3]bool
	for i, name := range []string{"rotateWorkerToken", "rotateManagerToken", "rotateManagerUnlockKey"} {
		if rotate[i], err = httpx.QueryStrictBool(r, name); err != nil {
			return err
		}
	}
	spec := in.Spec
	if autolock := in.EncryptionConfig.AutoLockManagers; autolock != nil {
		spec.EncryptionConfig.AutoLockManagers = *autolock
	} else if rotate[2] { // a request for a new key must not turn autolock off
		current, err := objects.ClusterObject(r.Context(), h.Cluster)
		if err != nil {
			return err
		}
		spec.EncryptionConfig.AutoLockManagers = current.Spec.EncryptionConfig.AutoLockManagers
	}
	if rotate[2] && !spec.EncryptionConfig.AutoLockManagers {
		return fault.Invalid("cannot rotate the unlock key: autolock is not turned on")
	}
	return h.change(r.Context(), spec, api.KeyRotation{WorkerJoinToken: rotate[0], ManagerJoinToken: rotate[1], ManagerUnlockKey: rotate[2]},
		func(now swarm.Swarm) bool { return now.Version.Index == version })
}

// change updates the cluster's spec, unless may returns false for the current one.
func (h *Handler) change(ctx context.Context, spec swarm.Spec, rotate api.KeyRotation, may func(now swarm.Swarm) bool) error {
	err := objects.Retry(ctx, func() error {
		current, err := objects.ClusterObject(ctx, h.Cluster)
		if err != nil {
			return err
		}
		shown := objects.Swarm(current)
		if !may(shown) {
			return objects.ErrStale
		}
		if err := admit.Swarm(&spec, &shown.Spec); err != nil {
			return err
		}
		next, err := convert.MergeSwarmSpecToGRPC(spec, *current.Spec.Copy())
		if err != nil {
			return fault.Invalid("%v", err)
		}
		next.Annotations.Labels = spec.Labels
		_, err = h.Cluster.Control().UpdateCluster(ctx, &api.UpdateClusterRequest{
			ClusterID: current.ID, Spec: &next, ClusterVersion: &current.Meta.Version, Rotation: rotate,
		})
		return err
	})
	if err == nil && !spec.EncryptionConfig.AutoLockManagers {
		err = h.Cluster.UseUnlockKey(ctx) // none
	}
	return err
}

// backup sends an archive of the whole cluster. It sends Content-Length, so
// that a client notices a truncated archive.
func (h *Handler) backup(w http.ResponseWriter, r *http.Request) error {
	var in satl.BackupRequest
	if err := httpx.DecodeOptionalJSON(w, r, &in); err != nil {
		return err
	}
	if err := h.Gate.Loaded(r.Context()); err != nil {
		return err
	}
	var archive bytes.Buffer
	if err := h.Cluster.Backup(&archive, in.Passphrase, time.Now()); err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	if _, err := tar.NewReader(bytes.NewReader(archive.Bytes())).Next(); err == nil {
		w.Header().Set("Content-Type", "application/x-tar")
		w.Header().Set(satl.WarningHeader, "the backup is not encrypted, and contains the cluster's secrets and keys: use a passphrase (--passphrase-file) or autolock")
	}
	w.Header().Set("Content-Length", strconv.Itoa(archive.Len()))
	_, err := archive.WriteTo(w)
	return err
}
