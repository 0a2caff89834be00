// SPDX-License-Identifier: BSD-2-Clause

// Package notifications serves the incidents, the availability of services, and the settings of the webhook and the heartbeat.
package notifications

import (
	"cmp"
	"net/http"
	"time"

	"satld/api/internal/httpx"
	"satld/api/internal/notify"
	"satld/api/satl"
	"satld/internal/util/fault"
)

// Handler serves /satl/v1/incidents, /satl/v1/availability and /satl/v1/notifications.
type Handler struct{ Notifier *notify.Notifier }

// Routes registers the routes.
func (h *Handler) Routes(r httpx.Router) {
	const path = "/satl/v1/notifications"
	r = r.ManagersOnly()
	r.Get("/satl/v1/incidents", h.incidents)
	r.Get("/satl/v1/availability", h.availability)
	r.Get(path, h.show)
	r.Post(path+"/mutes", httpx.WithBody(h.mute))
	r.Delete(path+"/mutes", h.unmute)
	r.Put(path+"/webhook", httpx.WithBody(func(w http.ResponseWriter, r *http.Request, in satl.Webhook) error {
		return h.apply(w, r, notify.Change{Webhook: &in})
	}))
	r.Put(path+"/heartbeat", httpx.WithBody(func(w http.ResponseWriter, r *http.Request, in satl.Heartbeat) error {
		return h.apply(w, r, notify.Change{Heartbeat: &in})
	}))
	r.Delete(path+"/webhook", func(w http.ResponseWriter, r *http.Request) error {
		return h.apply(w, r, notify.Change{RemoveWebhook: true})
	})
	r.Delete(path+"/heartbeat", func(w http.ResponseWriter, r *http.Request) error {
		return h.apply(w, r, notify.Change{RemoveHeartbeat: true})
	})
	r.Post(path+"/test", func(w http.ResponseWriter, r *http.Request) error {
		d, err := h.Notifier.Test(r.Context())
		return httpx.Result(w, d, err)
	})
}

func (h *Handler) incidents(w http.ResponseWriter, r *http.Request) error {
	since, err := parseSince(r)
	if err != nil {
		return err
	}
	list, err := h.Notifier.Incidents(r.Context(), since, r.URL.Query()["service"])
	return httpx.Result(w, list, err)
}

func (h *Handler) availability(w http.ResponseWriter, r *http.Request) error {
	since, err := parseSince(r)
	if err != nil {
		return err
	}
	all, err := h.Notifier.Availability(r.Context(), since, r.URL.Query()["service"])
	return httpx.Result(w, all, err)
}

func parseSince(r *http.Request) (time.Time, error) {
	text := cmp.Or(r.URL.Query().Get("since"), "24h")
	if ago, err := time.ParseDuration(text); err == nil && ago >= 0 {
		return time.Now().Add(-ago), nil
	}
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return at, fault.Invalid("since is %q: want a duration such as 24h, or a time in RFC 3339", text)
	}
	return at, nil
}

func (h *Handler) mute(w http.ResponseWriter, r *http.Request, req satl.MuteRequest) error {
	return httpx.NoContent(w, h.Notifier.Mute(r.Context(), req))
}

func (h *Handler) unmute(w http.ResponseWriter, r *http.Request) error {
	return httpx.NoContent(w, h.Notifier.Unmute(r.Context(), r.URL.Query()["service"]))
}

func (h *Handler) show(w http.ResponseWriter, r *http.Request) error {
	shown, err := h.Notifier.Show(r.Context())
	return httpx.Result(w, shown, err)
}

func (h *Handler) apply(w http.ResponseWriter, r *http.Request, c notify.Change) error {
	return httpx.NoContent(w, h.Notifier.Apply(r.Context(), c))
}

// NodeRoutes registers the routes that this node serves to managers.
func (h *Handler) NodeRoutes(r httpx.Router) {
	r.WhileLoading().Get(notify.StatePath, func(w http.ResponseWriter, r *http.Request) error {
		return httpx.WriteJSON(w, http.StatusOK, h.Notifier.State(r.Context()))
	})
	r.ManagersOnly().Post(notify.ChangePath, httpx.WithBody(func(_ http.ResponseWriter, _ *http.Request, c notify.Change) error {
		return h.Notifier.ApplyHere(c)
	}))
	r.ManagersOnly().Post(notify.TestPath, func(w http.ResponseWriter, r *http.Request) error {
		d, err := h.Notifier.TestHere(r.Context())
		return httpx.Result(w, d, err)
	})
}
