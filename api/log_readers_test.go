// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"net/http"
	"strings"
	"testing"

	"satld/internal/limits"
)

func TestLogReadersAreLimited(t *testing.T) {
	const reached = "log readers"
	f, web, _ := logFixture(t)
	free, path := f.server.router.logs.free, "/services/"+web+"/logs?stdout=1"
	if !free.TryAcquire(limits.LogReaders) {
		t.Fatal("there are readers before any request")
	}
	for _, path := range []string{path, "/tasks/x/logs?stdout=1", "/containers/x/logs?stdout=1"} {
		f.refused(t, http.StatusServiceUnavailable, reached, "GET", path, "")
	}
	free.Release(subscriptionReaders)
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
