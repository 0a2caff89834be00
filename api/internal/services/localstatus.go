// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"net/http"

	"satld/api/internal/httpx"
)

// localStatus returns the diagnoses of this node's own tasks, while it has no other source.
func (h *Handler) localStatus(w http.ResponseWriter, r *http.Request) error {
	status, err := h.Examiner.Local(r.Context(), h.Admit.NodeName, h.Evidence, r.URL.Query()["service"]...)
	return httpx.Result(w, &status, err)
}
