// SPDX-License-Identifier: BSD-2-Clause

package testutil

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/registry"
)

// PrivateRegistry starts a PrivateRegistryHandler on loopback, and returns its host and port.
func PrivateRegistry(t testing.TB) (host string) {
	t.Helper()
	server := httptest.NewServer(PrivateRegistryHandler())
	t.Cleanup(server.Close)
	return strings.TrimPrefix(server.URL, "http://")
}

// PrivateRegistryHandler returns an empty registry, which only the user "me" with the password "secret" may use.
func PrivateRegistryHandler() http.Handler {
	behind := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, ok := r.BasicAuth(); !ok || user != "me" || password != "secret" {
			w.Header().Set("WWW-Authenticate", `Basic realm="here"`)
			http.Error(w, `{"errors":[{"code":"UNAUTHORIZED"}]}`, http.StatusUnauthorized)
			return
		}
		behind.ServeHTTP(w, r)
	})
}
