// SPDX-License-Identifier: BSD-2-Clause

package volumeops

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/containerd/errdefs"

	"satld/cluster/nodeapi"
	"satld/image"
	"satld/internal/model/volumeapi"
	"satld/volume"
)

// The paths of a Handler. Leaders of other versions use them too.
const (
	Prefix       = "/volumeops/"
	pathUsers    = Prefix + "users"
	pathPrepare  = Prefix + "prepare-rollback"
	pathRollback = Prefix + "rollback"
	pathFormats  = Prefix + "formats"
	pathImage    = Prefix + "image"
	pathDepart   = Prefix + "depart"
	pathSend     = Prefix + "send"
	pathReceive  = Prefix + "receive"
)

// Store has the volumes of a node. *volume.Store implements it.
type Store interface {
	operations
	Send(ctx context.Context, name, moveID string, formats []string) (*volume.Sender, error)
}

// Volumes is a Store whose passes can be simulated. Local implements it.
type Volumes interface {
	operations
	// Pass writes a pass of a move, see volume.Sender.
	Pass(ctx context.Context, name, moveID string, formats []string, received int, w io.Writer) (int64, error)
}

type operations interface {
	Get(name string) (volume.Volume, error)
	PrepareRollback(ctx context.Context, name, snapshot string) (release func(), err error)
	Rollback(ctx context.Context, name, snapshot string, force bool) error
	Formats() []string
	Depart(ctx context.Context, name, moveID string) error
	Receive(ctx context.Context, name, moveID string, r io.Reader) error
}

// Local has the volumes of a Store.
type Local struct{ Store }

// Pass implements Volumes.
func (l Local) Pass(ctx context.Context, name, moveID string, formats []string, received int, w io.Writer) (int64, error) {
	sender, err := l.Send(ctx, name, moveID, formats)
	if err != nil {
		return 0, err
	}
	return sender.Pass(ctx, received, w)
}

// Handler lets the leader operate on the volumes of this node. Only managers may reach it.
type Handler struct {
	Volumes Volumes
	Users   func(name string) []volumeapi.VolumeUser // the containers that have a volume
	// Image returns the image of a task, and pulls it if this node does not have it.
	Image func(ctx context.Context, ref, platform, encodedAuth string) (image.Image, error)
}

// taskImage is the request for the image of a task.
type taskImage struct {
	Ref      string
	Platform string
	Auth     string // the X-Registry-Auth header that came with the spec, or ""
}

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	name, moveID := q.Get("volume"), q.Get("move")
	var out any
	var err error
	switch r.URL.Path {
	case pathUsers:
		if _, err = h.Volumes.Get(name); err == nil {
			out = h.Users(name)
		}
	case pathPrepare:
		h.prepareRollback(w, r, name)
		return
	case pathRollback:
		var in volumeapi.RollbackVolume
		if err = json.NewDecoder(r.Body).Decode(&in); err == nil {
			// It ends even if the leader is lost. Tasks that start in the meantime wait for it.
			err = h.Volumes.Rollback(context.WithoutCancel(r.Context()), name, in.Snapshot, in.Force)
		}
	case pathFormats:
		if _, err = h.Volumes.Get(name); err == nil {
			err = errdefs.ErrAlreadyExists.WithMessage("it has another volume of that name: remove it first, with `docker volume rm " + name + "` there")
		} else if errdefs.IsNotFound(err) {
			out, err = h.Volumes.Formats(), nil
		}
	case pathImage:
		var in taskImage
		if err = json.NewDecoder(r.Body).Decode(&in); err == nil {
			_, err = h.Image(r.Context(), in.Ref, in.Platform, in.Auth)
		}
		if err != nil {
			err = fmt.Errorf("%w: load the image there with `docker load`, or push it to a registry", err)
		}
	case pathDepart:
		err = h.Volumes.Depart(r.Context(), name, moveID)
	case pathReceive:
		err = h.Volumes.Receive(r.Context(), name, moveID, r.Body)
	case pathSend:
		h.send(w, r, name, moveID)
		return
	default:
		err = nodeapi.ErrTooOld
	}
	nodeapi.Write(w, out, err)
}

// prepareRollback responds when a rollback is prepared, and keeps it so until the leader ends the request or
// is lost.
func (h *Handler) prepareRollback(w http.ResponseWriter, r *http.Request, name string) {
	release, err := h.Volumes.PrepareRollback(r.Context(), name, r.URL.Query().Get("snapshot"))
	if err != nil {
		nodeapi.WriteError(w, err)
		return
	}
	defer release()
	if http.NewResponseController(w).Flush() == nil {
		<-r.Context().Done()
	}
}

// send writes a pass.
func (h *Handler) send(w http.ResponseWriter, r *http.Request, name, moveID string) {
	q := r.URL.Query()
	received, err := strconv.Atoi(q.Get("received"))
	if err != nil {
		nodeapi.WriteError(w, errdefs.ErrInvalidArgument.WithMessage(err.Error()))
		return
	}
	nodeapi.WriteStream(w, func(to io.Writer) error {
		_, err := h.Volumes.Pass(r.Context(), name, moveID, q["format"], received, to)
		return err
	})
}
