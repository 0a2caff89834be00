// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"satld/cmd/satl/internal/connection"
	"satld/cmd/satl/internal/daemontest"
)

// The wait for a service with an exhausted slot ends with status 1 and the reason.
func TestWaitForExhaustedService(t *testing.T) {
	t.Parallel()
	const task = `{"ID":"t1","ServiceID":"s1","Slot":1,"DesiredState":"shutdown","Status":{"State":"failed","Err":"task: non-zero exit (3) (restart budget exhausted: 1 attempt)"}}`
	d := daemontest.Start(t, func(w http.ResponseWriter, r *http.Request) {
		switch path := daemontest.Versioned.ReplaceAllString(r.URL.Path, ""); {
		case path == "/services/create":
			w.WriteHeader(http.StatusCreated)
			fmt.Fprint(w, `{"ID":"s1"}`)
		case strings.HasPrefix(path, "/services/"):
			fmt.Fprint(w, `{"ID":"s1","Spec":{"Name":"web","TaskTemplate":{"ContainerSpec":{}},"Mode":{"Replicated":{"Replicas":1}}}}`)
		case path == "/tasks":
			fmt.Fprint(w, "["+task+"]")
		default:
			fmt.Fprint(w, "[]")
		}
	})
	_, stderr, code := runSatl(t, []string{connection.EnvHost + "=" + d.Socket}, "service", "create", "-q", "--no-resolve-image", "--wait-timeout", "20s", "--name", "web", "x")
	const want = "service web does not converge: slot 1: task: non-zero exit (3) (restart budget exhausted: 1 attempt)"
	if code != 1 || !strings.Contains(stderr, want) {
		t.Errorf("exit %d: %s", code, stderr)
	}
}
