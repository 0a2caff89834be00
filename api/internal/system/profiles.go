// SPDX-License-Identifier: BSD-2-Clause

package system

import (
	"net/http"
	"net/http/pprof"

	"satld/api/internal/httpx"
)

// profile serves the Go profiles, as dockerd does. They show the daemon's command line and stacks, and cost CPU time,
// so only the socket has them. satld must never serve http.DefaultServeMux, to which net/http/pprof adds them.
func profile(w http.ResponseWriter, r *http.Request) error {
	switch name := httpx.PathVar(r, "name"); name {
	case "":
		pprof.Index(w, r)
	case "cmdline":
		pprof.Cmdline(w, r)
	case "profile":
		pprof.Profile(w, r)
	case "symbol":
		pprof.Symbol(w, r)
	case "trace":
		pprof.Trace(w, r)
	default:
		pprof.Handler(name).ServeHTTP(w, r)
	}
	return nil
}
