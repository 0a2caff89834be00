// SPDX-License-Identifier: BSD-2-Clause

package system

import (
	"context"
	"net/http"
	"time"

	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/internal/host/porthealth"
	"satld/internal/model/shutdown"
	"satld/internal/util/fault"
)

// Machine serves what concerns this node's machine: the health of its ports, its shutdown, and its daemon's
// configuration and profiles. None of them needs the cluster.
type Machine struct {
	Ports    *porthealth.Checker
	Shutdown func(ctx context.Context, asked shutdown.Request) error
	Progress func() satl.ShutdownProgress
	Reload   func(ctx context.Context) error
}

// Routes registers the routes.
func (h *Machine) Routes(r httpx.Router) {
	r = r.WhileLoading()
	r.Check("/satl/v1/ports/{port:.+}/health", h.portHealth)
	r.Post("/satl/v1/shutdown", h.shutDown)
	r.Get("/satl/v1/shutdown", h.shutdownProgress)
	r.Post("/satl/v1/reload", h.reload)
	r.Get("/debug/pprof/{name:.*}", profile)
}

func (h *Machine) reload(w http.ResponseWriter, r *http.Request) error {
	return httpx.NoContent(w, h.Reload(r.Context()))
}

func (h *Machine) portHealth(w http.ResponseWriter, r *http.Request) error {
	p, err := porthealth.ParsePort(httpx.PathVar(r, "port"))
	if err != nil {
		return err
	}
	h.Ports.Check(p).Answer(w)
	return nil
}

func (h *Machine) shutDown(w http.ResponseWriter, r *http.Request) (err error) {
	var asked shutdown.Request
	if asked.Timeout, err = queryDuration(r, "timeout", shutdown.MinTimeout); err != nil {
		return err
	}
	if asked.Notice, err = queryDuration(r, "notice", 0); err != nil {
		return err
	}
	return httpx.NoContent(w, h.Shutdown(r.Context(), asked))
}

func (h *Machine) shutdownProgress(w http.ResponseWriter, _ *http.Request) error {
	return httpx.WriteJSON(w, http.StatusOK, h.Progress())
}

// queryDuration returns nil if the query lacks the parameter.
func queryDuration(r *http.Request, name string, least time.Duration) (*time.Duration, error) {
	if !r.URL.Query().Has(name) {
		return nil, nil
	}
	text := r.URL.Query().Get(name)
	d, err := time.ParseDuration(text)
	if err != nil || d < least {
		return nil, fault.Invalid("invalid %s %q: must be a duration of %v or more", name, text, least)
	}
	return &d, nil
}
