// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"satld/cmd/satl/internal/connection"
)

func TestDevicesReachADaemonOnFreeBSD(t *testing.T) {
	t.Parallel()
	// The daemon refuses each container, and gives the request as its reason.
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Ostype", "freebsd")
		w.Header().Set("Api-Version", "1.47")
		if r.Method != http.MethodPost {
			return
		}
		request, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		http.Error(w, string(request), http.StatusBadRequest)
	}))
	defer server.Close()
	env := []string{connection.EnvHost + "=tcp://" + server.Listener.Addr().String()}
	for _, line := range []string{"run", "create", "container run", "container create"} {
		if _, stderr, _ := runSatl(t, env, strings.Fields(line+" --device /dev/dri app")...); !strings.Contains(stderr, `"PathOnHost":"/dev/dri"`) {
			t.Errorf("satl %s: %s", line, stderr)
		}
	}
}
