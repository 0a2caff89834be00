// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"runtime"
	"runtime/debug"
	"strconv"

	"github.com/docker/docker/api/types"
	"github.com/docker/docker/api/types/versions"
	"github.com/gorilla/mux"
)

// handlerFunc serves one request. pathVar returns the variables of its route, and
// apiVersion the negotiated version. The router turns an error into a response
// (statusOf), unless the response has already started.
type handlerFunc func(w http.ResponseWriter, r *http.Request) error

// router serves the routes that handlers register. It gives every response its
// headers and turns errors and panics into responses.
type router struct {
	mux     *mux.Router
	access  clusterAccess
	version string // satld's own
	log     *slog.Logger
	reading turns // of requests that copy much of the store
	logs    logReaders
}

func newRouter(access clusterAccess, version string, log *slog.Logger) *router {
	rt := &router{mux: mux.NewRouter(), access: access, version: version, log: log, reading: make(turns, largeRequests), logs: newLogReaders()}
	notFound := http.HandlerFunc(rt.notFound)
	rt.mux.NotFoundHandler, rt.mux.MethodNotAllowedHandler = notFound, notFound
	return rt
}

func (rt *router) ServeHTTP(w http.ResponseWriter, r *http.Request) { rt.mux.ServeHTTP(w, r) }

// routes registers handlers, each with and without the version prefix of the path.
type routes struct {
	*router
	early    bool // set by whileLoading
	managers bool // set by managersOnly
	local    bool // set by alsoInactive
}

func (r routes) get(path string, h handlerFunc)  { r.handle(http.MethodGet, path, h) }
func (r routes) head(path string, h handlerFunc) { r.handle(http.MethodHead, path, h) }
func (r routes) post(path string, h handlerFunc) { r.handle(http.MethodPost, path, h) }
func (r routes) put(path string, h handlerFunc)  { r.handle(http.MethodPut, path, h) }
func (r routes) del(path string, h handlerFunc)  { r.handle(http.MethodDelete, path, h) }

// whileLoading returns routes that answer without waiting for the cluster.
func (r routes) whileLoading() routes {
	r.early = true
	return r
}

// managersOnly returns routes that a worker refuses.
func (r routes) managersOnly() routes {
	r.managers = true
	return r
}

// alsoInactive returns routes that a node serves after it has left its cluster.
func (r routes) alsoInactive() routes {
	r.local = true
	return r
}

func (r routes) handle(method, path string, h handlerFunc) {
	needs := leaderElected
	switch {
	case r.early:
		needs = none
	case method == http.MethodGet, method == http.MethodHead:
		needs = storeLoaded
	}
	if r.managers {
		h = r.access.managersOnly(h, r.local)
	}
	f := r.wrap(h, needs)
	r.mux.HandleFunc(versionPrefix+path, f).Methods(method)
	r.mux.HandleFunc(path, f).Methods(method)
}

// pathVar returns a variable of the route, or "" if the route has none of that name.
func pathVar(r *http.Request, name string) string { return mux.Vars(r)[name] }

// wrap returns a handler that sets the headers of every response, checks the API
// version, waits for what h needs from the cluster, calls h, and turns errors and
// panics into responses.
func (rt *router) wrap(h handlerFunc, needs requirement) http.HandlerFunc {
	return func(rw http.ResponseWriter, r *http.Request) {
		w := &response{ResponseWriter: rw}
		rt.setHeaders(w.Header())
		defer rt.recoverPanic(w, r)
		if err := rt.call(w, r, h, needs); err != nil {
			rt.writeError(w, r, err)
		}
	}
}

func (rt *router) call(w *response, r *http.Request, h handlerFunc, needs requirement) error {
	version, err := negotiate(pathVar(r, "version"))
	if err != nil {
		return err
	}
	r = r.WithContext(context.WithValue(r.Context(), versionKey{}, version))
	if err := rt.access.wait(r.Context(), needs); err != nil {
		return err
	}
	return h(w, r)
}

// setHeaders sets the headers of every response. With Builder-Version 2, docker 18.09 to
// 20.10 use their own BuildKit client. Later ones ignore it.
func (rt *router) setHeaders(h http.Header) {
	h.Set("Api-Version", maxVersion)
	h.Set("Docker-Experimental", "false")
	h.Set("Ostype", runtime.GOOS)
	h.Set("Server", fmt.Sprintf("Docker/%s (%s)", rt.version, runtime.GOOS))
	h.Set("Builder-Version", "2")
}

func (rt *router) recoverPanic(w *response, r *http.Request) {
	v := recover()
	if v == nil {
		return
	}
	if err, ok := v.(error); ok && errors.Is(err, http.ErrAbortHandler) {
		panic(v)
	}
	rt.log.Error("API handler panicked", "method", r.Method, "path", r.URL.Path, "panic", v, "stack", string(debug.Stack()))
	rt.writeError(w, r, fmt.Errorf("internal error: %v", v))
}

// writeError renders err as Docker does: {"message": ...}, or plain text for
// clients older than the oldest supported version.
func (rt *router) writeError(w *response, r *http.Request, err error) {
	if r.Context().Err() != nil {
		return // the client is gone
	}
	status := statusOf(err)
	log := rt.log.With("method", r.Method, "path", r.URL.Path, "status", status, "err", err)
	switch {
	case w.started:
		log.Warn("API response aborted")
		return
	case status == http.StatusServiceUnavailable:
		// Not this daemon's fault: a registry, the leader or another node.
		log.Warn("API request failed")
	case status >= http.StatusInternalServerError && status != http.StatusNotImplemented:
		log.Error("API request failed")
	default:
		log.Debug("API request refused")
	}
	respondBeforeBody(w)
	defer discardBody(w, r)
	if status == http.StatusNotModified {
		w.WriteHeader(status)
		return
	}
	if v := pathVar(r, "version"); v != "" && versions.LessThan(v, minVersion) {
		http.Error(w, errorText(err), status)
		return
	}
	writeMessage(w, status, errorText(err))
}

func (rt *router) notFound(rw http.ResponseWriter, r *http.Request) {
	w := &response{ResponseWriter: rw}
	rt.setHeaders(w.Header())
	respondBeforeBody(w)
	defer discardBody(w, r)
	writeMessage(w, http.StatusNotFound, "page not found")
}

// writeMessage sends an error. Its length is in the headers: some clients take a chunked
// response for a stream, and do not recognize the error.
func writeMessage(w http.ResponseWriter, status int, text string) {
	var body bytes.Buffer
	_ = encodeJSON(&body, &types.ErrorResponse{Message: text}) // cannot fail: it is a string
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(body.Len()))
	w.WriteHeader(status)
	_, _ = w.Write(body.Bytes()) // the client may be gone
}
