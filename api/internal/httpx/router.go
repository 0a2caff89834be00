// SPDX-License-Identifier: BSD-2-Clause

// Package httpx has what all handlers share: the router, the statuses of errors, JSON bodies,
// queries, and streams over hijacked connections.
package httpx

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
	"strings"
	"time"

	dockerapi "github.com/docker/docker/api"
	"github.com/docker/docker/api/types/versions"
	"github.com/gorilla/mux"

	"satld/internal/model/refusal"
	"satld/internal/util/fault"
)

// ControlTimeout bounds one request to the cluster. Docker uses 20 s too.
const ControlTimeout = 20 * time.Second

// HandlerFunc serves one request. PathVar returns the variables of its route, and
// Version the negotiated version. The router turns an error into a response
// (Status), unless the response has already started.
type HandlerFunc func(w http.ResponseWriter, r *http.Request) error

// Gate holds requests back until the cluster can serve them. access.Gate implements it.
type Gate interface {
	Loaded(ctx context.Context) error
	Ready(ctx context.Context) error
	MustManage(local bool) error
}

// Router serves the routes that handlers register, each with and without the version prefix of the path.
// It gives every response its headers and turns errors and panics into responses. Copies share their routes.
type Router struct {
	Reading Turns // of requests that copy much of the store

	mux     *mux.Router
	mounted *[]string
	gate    Gate
	version string // satld's own
	log     *slog.Logger

	early, managers, local bool // set by WhileLoading, ManagersOnly and AlsoInactive

	// See Instead.
	applies func(context.Context) bool
	instead HandlerFunc
}

// NewRouter returns a router without routes.
func NewRouter(gate Gate, version string, log *slog.Logger) Router {
	rt := Router{mux: mux.NewRouter(), mounted: new([]string), gate: gate, version: version, log: log, Reading: make(Turns, LargeRequests)}
	notFound := http.HandlerFunc(rt.notFound)
	rt.mux.NotFoundHandler, rt.mux.MethodNotAllowedHandler = notFound, notFound
	return rt
}

func (rt Router) ServeHTTP(w http.ResponseWriter, r *http.Request) { rt.mux.ServeHTTP(w, r) }

// Get registers a route that waits for the store.
func (rt Router) Get(path string, h HandlerFunc) { rt.handle(http.MethodGet, path, h) }

// Head is like Get.
func (rt Router) Head(path string, h HandlerFunc) { rt.handle(http.MethodHead, path, h) }

// Check registers a route for load balancers, which may send GET, HEAD or OPTIONS. It must come before Options.
func (rt Router) Check(path string, h HandlerFunc) {
	for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodOptions} {
		rt.handle(method, path, h)
	}
}

// Post registers a route that waits for a leader.
func (rt Router) Post(path string, h HandlerFunc) { rt.handle(http.MethodPost, path, h) }

// Put is like Post.
func (rt Router) Put(path string, h HandlerFunc) { rt.handle(http.MethodPut, path, h) }

// Delete is like Post.
func (rt Router) Delete(path string, h HandlerFunc) { rt.handle(http.MethodDelete, path, h) }

// Options registers the handler for OPTIONS on every path.
func (rt Router) Options(h HandlerFunc) {
	rt.mux.Methods(http.MethodOptions).HandlerFunc(rt.WhileLoading().wrap(h))
}

// WhileLoading returns routes that answer without waiting for the cluster.
func (rt Router) WhileLoading() Router {
	rt.early = true
	return rt
}

// ManagersOnly returns routes that a worker refuses, and that get ControlTimeout on a manager.
func (rt Router) ManagersOnly() Router {
	rt.managers = true
	return rt
}

// Instead returns routes that h serves while applies reports true, whatever they need from the cluster otherwise.
func (rt Router) Instead(applies func(context.Context) bool, h HandlerFunc) Router {
	rt.applies, rt.instead = applies, h
	return rt
}

// AlsoInactive returns routes that a node serves after it has left its cluster.
func (rt Router) AlsoInactive() Router {
	rt.local = true
	return rt
}

func (rt Router) handle(method, path string, h HandlerFunc) {
	rt.mux.Methods(method).Path(versionPrefix + strings.TrimPrefix(path, "/")).HandlerFunc(rt.wrap(h))
	*rt.mounted = append(*rt.mounted, method+" "+path)
}

// Mounted returns the registered routes, such as "GET /nodes/{id}".
func (rt Router) Mounted() []string { return *rt.mounted }

// PathVar returns a variable of the route, or "" if the route has none of that name.
func PathVar(r *http.Request, name string) string { return mux.Vars(r)[name] }

// wrap returns a handler that sets the headers of every response, checks the API
// version, waits for what h needs from the cluster, calls h, and turns errors and
// panics into responses.
func (rt Router) wrap(h HandlerFunc) http.HandlerFunc {
	return func(rw http.ResponseWriter, r *http.Request) {
		w := &response{ResponseWriter: rw}
		rt.setHeaders(w.Header())
		defer rt.recoverPanic(w, r)
		if err := rt.call(w, r, h); err != nil {
			rt.writeError(w, r, err)
		} else if w.duplex { // if net/http reads the rest itself, it panics and drops the connection
			DiscardBody(w, r)
		}
	}
}

func (rt Router) call(w *response, r *http.Request, h HandlerFunc) error {
	version, err := negotiate(askedVersion(r))
	if err != nil {
		return err
	}
	r = r.WithContext(context.WithValue(r.Context(), versionKey{}, version))
	switch {
	case rt.instead != nil && rt.applies(r.Context()):
		return rt.instead(w, r)
	case rt.early:
	case r.Method == http.MethodGet, r.Method == http.MethodHead:
		err = rt.gate.Loaded(r.Context())
	default:
		err = rt.gate.Ready(r.Context())
	}
	if err != nil {
		return err
	}
	if !rt.managers {
		return h(w, r)
	}
	if err := rt.gate.MustManage(rt.local); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), ControlTimeout)
	defer cancel()
	return h(w, r.WithContext(ctx))
}

// setHeaders sets the headers of every response. With Builder-Version 2, docker 18.09 to
// 20.10 use their own BuildKit client. Later ones ignore it.
func (rt Router) setHeaders(h http.Header) {
	h.Set("Api-Version", MaxVersion)
	h.Set("Docker-Experimental", "false")
	h.Set("Ostype", runtime.GOOS)
	h.Set("Server", fmt.Sprintf("Docker/%s (%s)", rt.version, runtime.GOOS))
	h.Set("Builder-Version", "2")
}

func (rt Router) recoverPanic(w *response, r *http.Request) {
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

// interrupted is the error of a request whose context has ended.
const interrupted = "satld stops, or its node changes its role or address: the request may or may not have taken effect"

// writeError renders err as Docker does: {"message": ...}, or plain text for
// clients older than the oldest supported version.
func (rt Router) writeError(w *response, r *http.Request, err error) {
	if r.Context().Err() != nil {
		if !w.started { // net/http would send 200, and the client may still be there
			writeError(w, http.StatusServiceUnavailable, refusal.Response{Message: interrupted})
		}
		return
	}
	status := Status(err)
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
	RespondBeforeBody(w)
	defer DiscardBody(w, r)
	if status == http.StatusNotModified {
		w.WriteHeader(status)
		return
	}
	if v := askedVersion(r); v != "" && versions.LessThan(v, MinVersion) {
		http.Error(w, fault.Text(err), status)
		return
	}
	body := refusal.Response{Message: fault.Text(err)}
	if refused := refusal.Of(err); refused.Path() != "" {
		body.Refusal = &refused
	}
	writeError(w, status, body)
}

func (rt Router) notFound(rw http.ResponseWriter, r *http.Request) {
	w := &response{ResponseWriter: rw}
	rt.setHeaders(w.Header())
	RespondBeforeBody(w)
	defer DiscardBody(w, r)
	writeError(w, http.StatusNotFound, refusal.Response{Message: "page not found"})
}

// writeError sends an error. Its length is in the headers: some clients take a chunked
// response for a stream, and do not recognize the error.
func writeError(w http.ResponseWriter, status int, e refusal.Response) {
	var body bytes.Buffer
	_ = EncodeJSON(&body, &e) // cannot fail: it has only strings
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(body.Len()))
	w.WriteHeader(status)
	_, _ = w.Write(body.Bytes()) // the client may be gone
}

// Supported API versions: those of Docker 28.5.2.
const (
	MaxVersion = dockerapi.DefaultVersion
	MinVersion = dockerapi.MinSupportedAPIVersion
)

// versionPrefix is the optional first element of a path.
const versionPrefix = "/{version:(?:v[0-9.]+/)?}"

// askedVersion returns the version in the path of r, or "".
func askedVersion(r *http.Request) string { return strings.Trim(PathVar(r, "version"), "v/") }

type versionKey struct{}

// negotiate returns the API version for a request: the one in its path, or the
// newest. It refuses unsupported versions with Docker's text.
func negotiate(asked string) (string, error) {
	switch {
	case asked == "":
		return MaxVersion, nil
	case versions.LessThan(asked, MinVersion):
		return "", fault.Invalid("client version %s is too old. Minimum supported API version is %s, please upgrade your client to a newer version", asked, MinVersion)
	case versions.GreaterThan(asked, MaxVersion):
		return "", fault.Invalid("client version %s is too new. Maximum supported API version is %s", asked, MaxVersion)
	}
	return asked, nil
}

// Version returns the API version that r was negotiated to.
func Version(r *http.Request) string {
	if v, ok := r.Context().Value(versionKey{}).(string); ok {
		return v
	}
	return MaxVersion
}

// SinceVersion reports whether the API version of r is v or newer.
func SinceVersion(r *http.Request, v string) bool {
	return versions.GreaterThanOrEqualTo(Version(r), v)
}
