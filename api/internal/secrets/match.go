// SPDX-License-Identifier: BSD-2-Clause

package secrets

import (
	"crypto/subtle"
	"net/http"

	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/internal/httpx"
	"satld/api/satl"
)

// match returns the IDs of those secrets in the request that have its data. Clients need it to find out
// whether a file has changed: a hash in a label would let readers of the label guess a short password.
func (h *Handler) match(w http.ResponseWriter, _ *http.Request, in satl.SecretMatch) error {
	same, seen := []string{}, map[string]bool{}
	h.Cluster.Store().View(func(tx store.ReadTx) {
		for _, id := range in.IDs {
			if seen[id] {
				continue
			}
			seen[id] = true
			if s := store.GetSecret(tx, id); s != nil && !s.Internal && subtle.ConstantTimeCompare(s.Spec.Data, in.Data) == 1 {
				same = append(same, id)
			}
		}
	})
	return httpx.WriteJSON(w, http.StatusOK, same)
}
