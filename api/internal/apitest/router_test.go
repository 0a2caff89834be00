// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"

	engine "satld/api"
	"satld/api/internal/httpx"
	"satld/internal/util/fault"
)

func TestPingAndHeaders(t *testing.T) {
	f := newFixture(t)
	f.cluster.ready = func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() } // still loading
	for _, path := range []string{"/_ping", "/v1.24/_ping", "/v1.51/_ping"} {
		for _, method := range []string{"GET", "HEAD"} {
			code, h, body := f.do(t, method, path, "")
			if code != 200 {
				t.Fatalf("%s %s: status %d: %s", method, path, code, body)
			}
			if method == "GET" && body != "OK" {
				t.Errorf("%s: body %q", path, body)
			}
			for name, want := range map[string]string{"Api-Version": "1.51", "Docker-Experimental": "false",
				"Ostype": runtime.GOOS, "Server": "Docker/0.1.0 (" + runtime.GOOS + ")", "Builder-Version": "2",
				"Swarm": "active/manager", "Content-Type": "text/plain; charset=utf-8"} {
				if got := h.Get(name); got != want {
					t.Errorf("%s %s: %s = %q, want %q", method, path, name, got, want)
				}
			}
		}
	}
}

func TestVersionNegotiation(t *testing.T) {
	f := newFixture(t)
	for _, c := range []struct {
		path, want string
		code       int
	}{
		{"/v1.52/_ping", `{"message":"client version 1.52 is too new. Maximum supported API version is 1.51"}` + "\n", 400},
		{"/v2.0/_ping", `{"message":"client version 2.0 is too new. Maximum supported API version is 1.51"}` + "\n", 400},
		{"/v1.23/_ping", "client version 1.23 is too old. Minimum supported API version is 1.24, please upgrade your client to a newer version\n", 400},
		{"/nothing", `{"message":"page not found"}` + "\n", 404},
		{"/v1.41/nothing", `{"message":"page not found"}` + "\n", 404},
		{"/vx/_ping", `{"message":"page not found"}` + "\n", 404},
	} {
		code, h, body := f.do(t, "GET", c.path, "")
		if code != c.code || body != c.want {
			t.Errorf("%s: status %d: %q, want %d %q", c.path, code, body, c.code, c.want)
		}
		if h.Get("Api-Version") != "1.51" {
			t.Errorf("%s: no Api-Version on an error", c.path)
		}
	}
	if code, _, body := f.do(t, "DELETE", "/_ping", ""); code != 404 || !strings.Contains(body, "page not found") {
		t.Errorf("wrong method: status %d: %s", code, body)
	}
}

// Reads wait for the store, changes also for a leader, and local routes for neither.
func TestClusterRequirements(t *testing.T) {
	never := func(ctx context.Context) error { <-ctx.Done(); return errors.New("no leader") }
	for _, c := range []struct {
		method, path, body string
		loaded, ready      func(context.Context) error
		code               int
		want               string
	}{
		{"GET", "/services", "", never, never, 503, "not loaded yet"},
		{"GET", "/services", "", nil, never, 200, "[]"},
		{"GET", "/nodes", "", nil, never, 200, fakeNodeID},
		{"POST", "/services/create", "{}", never, never, 503, "not loaded yet"},
		{"POST", "/services/create", "{}", nil, never, 503, "try again"},
		{"DELETE", "/services/web", "", nil, never, 503, "no leader"},
		{"GET", "/containers/json", "", never, never, 200, "[]"},
		{"GET", "/info", "", never, never, 200, "no leader"},
		{"GET", "/info", "", nil, nil, 200, `"Error":""`},
		{"POST", "/build?squash=1", "", never, never, 501, "not supported"},
		{"POST", "/swarm/init", "{}", never, never, 503, "not loaded yet"},
		{"POST", "/swarm/join", "{}", nil, never, 503, "no leader"},
		{"POST", "/swarm/leave?force=1", "", never, never, 200, ""},
	} {
		f := newFixture(t, func(cfg *engine.Config) {
			cfg.ReadyTimeout, cfg.LeaderTimeout = 20*time.Millisecond, 20*time.Millisecond
		})
		f.cluster.loaded, f.cluster.ready = c.loaded, c.ready
		code, _, body := f.do(t, c.method, c.path, c.body)
		if code != c.code || !strings.Contains(body, c.want) {
			t.Errorf("%s %s: status %d: %s, want %d %s", c.method, c.path, code, body, c.code, c.want)
		}
	}
}

// serveOne answers a request with h, through a router that logs to log.
func serveOne(h httpx.HandlerFunc, log *slog.Logger) *httptest.ResponseRecorder {
	router, rec := httpx.NewRouter(nil, "test", log), httptest.NewRecorder()
	router.WhileLoading().Get("/x", h)
	router.ServeHTTP(rec, httptest.NewRequest("GET", "/x", nil))
	return rec
}

func TestErrorsAndPanics(t *testing.T) {
	f := newFixture(t)
	for name, c := range map[string]struct {
		h    httpx.HandlerFunc
		code int
		body string
	}{
		"error":       {func(http.ResponseWriter, *http.Request) error { return fault.Conflict("in use") }, 409, `{"message":"in use"}` + "\n"},
		"panic":       {func(http.ResponseWriter, *http.Request) error { panic("boom") }, 500, `{"message":"internal error: boom"}` + "\n"},
		"notmodified": {func(http.ResponseWriter, *http.Request) error { return errdefs.ErrNotModified }, 304, ""},
		"begun": {func(w http.ResponseWriter, _ *http.Request) error {
			_, _ = httpx.NewFlushWriter(w).Write([]byte("x"))
			return fault.Conflict("late")
		}, 200, "x"},
	} {
		rec := serveOne(c.h, slog.Default())
		if rec.Code != c.code || rec.Body.String() != c.body {
			t.Errorf("%s: status %d: %q", name, rec.Code, rec.Body)
		}
	}
	// Clients tell errors from streams by the length.
	if status, header, body := f.do(t, "POST", "/containers/create", `{"Image":""}`); status != 400 || header.Get("Content-Length") != strconv.Itoa(len(body)) {
		t.Errorf("status %d, headers %v: %s", status, header, body)
	}
}

// Client errors are not logged, failures of other systems are warnings, and our own
// are errors.
func TestErrorLogLevels(t *testing.T) {
	var out bytes.Buffer
	log := slog.New(slog.NewTextHandler(&out, nil))
	for _, c := range []struct {
		err  error
		want string
	}{
		{fault.Invalid("no such signal"), ""},
		{fault.NotSupported("no stats"), ""},
		{fault.Unavailable("no registry"), "level=WARN"},
		{errors.New("read tasks.db: input/output error"), "level=ERROR"},
	} {
		out.Reset()
		h := func(http.ResponseWriter, *http.Request) error { return c.err }
		serveOne(h, log)
		if got := out.String(); c.want == "" && got != "" || !strings.Contains(got, c.want) {
			t.Errorf("%v: logged %q, want %s", c.err, got, c.want)
		}
	}
}
