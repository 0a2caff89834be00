// SPDX-License-Identifier: BSD-2-Clause

// Package daemontest provides a fake satld and sample statuses for the client's tests.
package daemontest

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"testing"
)

// Daemon is a fake satld on a unix socket.
type Daemon struct {
	Socket string
	answer http.HandlerFunc // for everything but _ping and version
	Swarm  string           // the state of the node, such as active/worker; "" is unknown

	mu    sync.Mutex
	asked []string
	last  http.Header
}

// Start starts a fake daemon that runs until the test ends. answer may be nil.
func Start(t *testing.T, answer http.HandlerFunc) *Daemon {
	t.Helper()
	dir, err := os.MkdirTemp("", "satl") // the path of t.TempDir is too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	d := &Daemon{Socket: filepath.Join(dir, "s"), answer: answer}
	l, err := net.Listen("unix", d.Socket)
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: d} //nolint:gosec // only the test connects
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { server.Close() })
	return d
}

// Requests returns the requests so far, and the headers of the last one.
func (d *Daemon) Requests() ([]string, http.Header) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.asked), d.last
}

// Versioned matches the API version at the start of a path.
var Versioned = regexp.MustCompile(`^/v[0-9.]+`)

func (d *Daemon) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	path := Versioned.ReplaceAllString(r.URL.Path, "")
	d.mu.Lock()
	d.asked, d.last = append(d.asked, r.Method+" "+path), r.Header
	d.mu.Unlock()
	w.Header().Set("Api-Version", "1.51")
	w.Header().Set("Ostype", "linux")
	if d.Swarm != "" {
		w.Header().Set("Swarm", d.Swarm)
	}
	w.Header().Set("Docker-Experimental", "false")
	w.Header().Set("Content-Type", "application/json")
	switch {
	case path == "/_ping":
		fmt.Fprint(w, "OK")
	case path == "/version":
		fmt.Fprint(w, `{"Platform":{"Name":"satld"},"Version":"1.2.3","ApiVersion":"1.51"}`)
	case d.answer != nil:
		d.answer(w, r)
	default:
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprintf(w, `{"message":"no such thing: %s"}`, path) //nolint:gosec // only tests read it
	}
}

// Answering starts a fake daemon with fixed responses by method and path. The function
// that it returns gives the last body of a request.
func Answering(t *testing.T, answers map[string]any) (*Daemon, func(request string) string) {
	t.Helper()
	var mu sync.Mutex
	bodies := map[string]string{}
	d := Start(t, func(w http.ResponseWriter, r *http.Request) {
		request := r.Method + " " + Versioned.ReplaceAllString(r.URL.Path, "")
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		bodies[request] = string(body)
		mu.Unlock()
		answer, ok := answers[request]
		if status, is := answer.(int); is {
			w.WriteHeader(status)
			fmt.Fprint(w, `{"message":"it is refused"}`)
			return
		}
		if !ok {
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprint(w, `{"message":"no such thing"}`)
			return
		}
		_ = json.NewEncoder(w).Encode(answer)
	})
	return d, func(request string) string {
		mu.Lock()
		defer mu.Unlock()
		return bodies[request]
	}
}
