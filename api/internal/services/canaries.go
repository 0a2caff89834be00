// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"net/http"

	"satld/api/internal/httpx"
	"satld/cluster/objects"
)

func (h *Handler) promote(_ http.ResponseWriter, r *http.Request) error {
	svc, err := objects.FindService(r.Context(), h.Cluster, httpx.PathVar(r, "id"))
	if err != nil {
		return err
	}
	return h.Cluster.Promote(r.Context(), svc.ID)
}
