// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"context"
	"net/http"

	"satld/api/internal/httpx"
	"satld/cluster"
	"satld/cluster/objects"
	"satld/internal/util/fault"
)

// promoter is a Cluster that can promote canaries.
type promoter interface {
	Promote(ctx context.Context, serviceID string) error
}

var _ promoter = (*cluster.Node)(nil)

func (h *Handler) promote(_ http.ResponseWriter, r *http.Request) error {
	c, ok := h.Cluster.(promoter)
	if !ok {
		return fault.NotSupported("this cluster cannot promote canaries")
	}
	svc, err := objects.FindService(r.Context(), h.Cluster, httpx.PathVar(r, "id"))
	if err != nil {
		return err
	}
	return c.Promote(r.Context(), svc.ID)
}
