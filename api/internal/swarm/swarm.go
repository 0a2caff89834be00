// SPDX-License-Identifier: BSD-2-Clause

// Package swarm serves /swarm and the backups of the cluster.
package swarm

import (
	"archive/tar"
	"bytes"
	"context"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/admit"
	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/cluster"
	"satld/cluster/access"
	"satld/cluster/objects"
	"satld/cluster/swarmops"
)

// Cluster changes which cluster this node belongs to.
type Cluster interface {
	swarmops.Cluster
	Join(ctx context.Context, j cluster.JoinOptions) error
	Leave(ctx context.Context, force bool) error
	// Unlock lets a locked manager continue. UnlockKey returns the key for that, "" without autolock.
	Unlock(ctx context.Context, key string) error
	UnlockKey() (string, error)
	// Backup writes an archive that the cluster can be restored from, encrypted with a passphrase or,
	// if that is "", with the unlock key.
	Backup(w io.Writer, passphrase string, now time.Time) error
}

// Handler serves the cluster as a whole.
type Handler struct {
	Cluster  Cluster
	Operator swarmops.Operator
	Gate     access.Gate
}

// Routes registers the routes.
func (h *Handler) Routes(r httpx.Router) {
	managers := r.ManagersOnly()
	managers.Get("/swarm", h.inspect)
	// These also work on a node that has lost its cluster.
	alone := r.WhileLoading()
	alone.Post("/swarm/init", httpx.WithBody(h.init))
	alone.Post("/swarm/leave", h.leave)
	r.Post("/swarm/join", httpx.WithBody(h.join))
	managers.Post("/swarm/update", h.update)
	managers.Get("/swarm/unlockkey", h.unlockKey)
	alone.Post("/swarm/unlock", httpx.WithBody(h.unlock))

	managers.WhileLoading().Post("/satl/v1/swarm/backup", h.backup) // it needs no leader
	managers.WhileLoading().Get("/satl/v1/swarm/backup", h.backup)
}

// unlock lets a locked manager continue its start.
func (h *Handler) unlock(_ http.ResponseWriter, r *http.Request, in swarm.UnlockRequest) error {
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
func (h *Handler) init(w http.ResponseWriter, r *http.Request, in swarm.InitRequest) error {
	options, err := admit.InitOptions(&in)
	if err != nil {
		return err
	}
	if err := h.Operator.Init(r.Context(), options); err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusOK, h.Cluster.NodeID())
}

// join makes this node a member of another cluster, and returns once it is accepted.
func (h *Handler) join(_ http.ResponseWriter, r *http.Request, in swarm.JoinRequest) error {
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
	return h.Operator.Update(r.Context(), in.Spec, in.EncryptionConfig.AutoLockManagers, version,
		api.KeyRotation{WorkerJoinToken: rotate[0], ManagerJoinToken: rotate[1], ManagerUnlockKey: rotate[2]})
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
