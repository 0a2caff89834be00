// SPDX-License-Identifier: BSD-2-Clause

package secrets

import (
	"net/http"
	"slices"

	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/internal/util/redact"
)

// mostSearched limits the bytes of a secret that find looks for, because each costs an entry of a map.
const mostSearched = 64 << 10

// find returns where each text of the request quotes one of its secrets. The dashboard masks these parts, and
// never gets the secrets themselves.
func (h *Handler) find(w http.ResponseWriter, _ *http.Request, in satl.SecretSearch) error {
	var contents [][]byte
	h.Cluster.Store().View(func(tx store.ReadTx) {
		for _, id := range slices.Compact(slices.Sorted(slices.Values(in.IDs))) {
			if s := store.GetSecret(tx, id); s != nil && !s.Internal {
				contents = append(contents, s.Spec.Data[:min(len(s.Spec.Data), mostSearched)])
			}
		}
	})
	found := make([]satl.SecretQuotes, len(in.Texts))
	for _, content := range contents { // one at a time, to bound the memory
		var values redact.Values
		values.Add(string(content))
		for i, text := range in.Texts {
			for _, s := range values.Find(string(text)) {
				found[i].Spans = append(found[i].Spans, satl.Span(s))
			}
		}
	}
	return httpx.WriteJSON(w, http.StatusOK, found)
}
