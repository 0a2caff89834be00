// SPDX-License-Identifier: BSD-2-Clause

// Package dashboard serves read-only web pages about services. It renders what the API
// returns, so the daemon and the client can both serve it.
//
// Rules: docs/reference/dashboard.md.
package dashboard

import (
	"bytes"
	"cmp"
	"context"
	"embed"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/containerd/errdefs"
	"github.com/klauspost/compress/gzhttp"

	"satld/dashboard/internal/timeline"
)

const (
	// pageLifetime is how long viewers share a rendered page. With a request each second, they see a change
	// within 2 s.
	pageLifetime = 500 * time.Millisecond
	// readTimeout limits the requests for one page.
	readTimeout = 10 * time.Second
	// sendTimeout limits how long a viewer that does not read holds a page.
	sendTimeout = time.Minute
)

//go:embed assets templates
var files embed.FS

// Config holds the settings of a dashboard.
type Config struct {
	API API
	// Password protects all pages. Without it or a Token, they show no text that a task wrote.
	Password string
	// Token protects all pages by being the first element of their path. A cookie would also be sent to
	// the other ports of the host, where other users can listen.
	Token string
	// Hosts are the names under which it may be read on loopback, besides localhost and IP addresses.
	Hosts []string
	// Zone is the time zone of all times on the pages. It is the local one by default.
	Zone *time.Location
}

type dashboard struct {
	Config
	pages   cache[response]
	masks   cache[mask]
	refused atomic.Bool // the last request for the status failed
}

// New returns the handler of a dashboard.
func New(cfg Config) http.Handler {
	cfg.Zone = cmp.Or(cfg.Zone, time.Local)
	d := &dashboard{Config: cfg}
	mux := http.NewServeMux()
	mux.HandleFunc("/{$}", func(w http.ResponseWriter, r *http.Request) { d.serve(w, r, "", d.overview) })
	mux.HandleFunc("/service", func(w http.ResponseWriter, r *http.Request) {
		name := r.URL.Query().Get("name")
		d.serve(w, r, "service "+name, func(ctx context.Context, window timeline.Window) (page, error) { return d.service(ctx, name, window) })
	})
	mux.HandleFunc("/assets/{file}", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "private, max-age=86400")
		http.ServeFileFS(w, r, files, "assets/"+r.PathValue("file")) //nolint:gosec // embedded files; it refuses ".."
	})
	return cfg.guard(cfg.belowToken(gzhttp.GzipHandler(mux)))
}

// page is the data of a template.
type page interface{ template() string }

// notice is a page that says why there is nothing to show.
type notice struct {
	Title, Text string
	status      int
}

func (notice) template() string { return "notice" }

// Error implements error.
func (n notice) Error() string { return n.Text }

// Failed reports whether the daemon did not tell.
func (n notice) Failed() bool { return n.status == http.StatusServiceUnavailable }

// noticeOf returns the page for an error.
func noticeOf(err error) (n notice) {
	switch {
	case errors.As(err, &n):
		return n
	case errdefs.IsNotFound(err):
		return notice{"No such service", err.Error(), http.StatusNotFound}
	}
	return notice{"The status is not available", err.Error(), http.StatusServiceUnavailable}
}

// response is a rendered page.
type response struct {
	status int
	body   []byte
	err    error
}

// serve sends the page that read returns. Viewers of the same key and window share the work.
func (d *dashboard) serve(w http.ResponseWriter, r *http.Request, key string, read func(context.Context, timeline.Window) (page, error)) {
	window, err := windowNamed(r.URL.Query().Get(windowParameter))
	if err != nil {
		render(nil, err).send(w)
		return
	}
	d.pages.get(window.Name+" "+key, func() (response, time.Duration) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), readTimeout)
		defer cancel()
		return render(read(ctx, window)), pageLifetime
	}).send(w)
}

func (resp response) send(w http.ResponseWriter) {
	if resp.err != nil {
		http.Error(w, resp.err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(resp.status)
	_, _ = w.Write(resp.body) // an error means that the viewer is gone
}

func render(p page, err error) response {
	status := http.StatusOK
	if err != nil {
		n := noticeOf(err)
		p, status = n, n.status
	}
	var body bytes.Buffer
	err = templates().ExecuteTemplate(&body, p.template(), p)
	return response{status, body.Bytes(), err}
}
