// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"satld/api/internal/httpx"
	"satld/api/internal/logs"
	"satld/cluster/access"
	"satld/internal/store/limits"
)

func TestLogReadersAreLimited(t *testing.T) {
	const reached = "log readers"
	f, web, _ := logFixture(t)
	gate := access.Gate{Cluster: f.cluster, LoadTimeout: time.Minute}
	h := &logs.Handler{Cluster: f.cluster, Gate: gate, Containers: f.containers, Events: f.events, Log: slog.Default()}
	router := httpx.NewRouter(gate, "test", slog.Default())
	h.Routes(router)
	free := h.Readers
	f.Server = httptest.NewServer(router)
	t.Cleanup(f.Server.Close)
	path := "/services/" + web + "/logs?stdout=1"
	if !free.TryAcquire(limits.LogReaders) {
		t.Fatal("there are readers before any request")
	}
	for _, path := range []string{path, "/tasks/x/logs?stdout=1", "/containers/x/logs?stdout=1"} {
		f.refused(t, http.StatusServiceUnavailable, reached, "GET", path, "")
	}
	free.Release(logs.SubscriptionReaders)
	if body := f.must(t, http.StatusOK, "GET", path, ""); !strings.Contains(body, reached) {
		t.Errorf("without room for the tasks: %q", body)
	}
	free.Release(2)
	for range 2 { // a response ends after its handler
		if body := f.must(t, http.StatusOK, "GET", path, ""); strings.Contains(body, reached) || !strings.Contains(body, "five") {
			t.Errorf("with room: %q", body)
		}
	}
}
