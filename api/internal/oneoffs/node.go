// SPDX-License-Identifier: BSD-2-Clause

package oneoffs

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"

	"github.com/containerd/errdefs"

	"satld/api/internal/httpx"
	"satld/cluster/nodeapi"
	"satld/internal/model/oneoff"
	"satld/internal/util/fault"
)

// nodePath is where a node takes a oneoff.Order. It upgrades the connection once the container exists.
const nodePath = "/satl/v1/run"

// NodeRoutes registers the route that this node serves to managers.
func (h *Handler) NodeRoutes(r httpx.Router) {
	r.WhileLoading().Post(nodePath, h.serveOrder)
}

func (h *Handler) serveOrder(w http.ResponseWriter, r *http.Request) error {
	body, err := io.ReadAll(r.Body) // with its secrets and configs, an order can exceed the limits for clients
	if err != nil {
		return err
	}
	var o oneoff.Order
	if err := json.Unmarshal(body, &o); err != nil {
		return fault.AsInvalid(err)
	}
	c, err := h.Create(r.Context(), o)
	if err != nil {
		nodeapi.WriteError(w, forManager(err))
		return nil
	}
	st, err := httpx.Hijack(w, r, mediaType)
	if err != nil {
		c.Remove()
		return err
	}
	defer st.Finish()
	oneoff.Serve(r.Context(), st, c)
	return nil
}

// forManager gives an error the type that the manager branches on. To one of release 0.7.0, "not found" means that this node is too old.
func forManager(err error) error {
	if errors.Is(err, oneoff.ErrNoImage) {
		return errdefs.ErrFailedPrecondition.WithMessage(err.Error())
	}
	return fault.Conflict("%v", err)
}
