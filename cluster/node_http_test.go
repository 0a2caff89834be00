// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/rpc"
)

// testAPI is a node's API. ended gets the error of each context of a request to /wait.
type testAPI struct {
	name  string
	ended chan error
}

func (a *testAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/name":
		fmt.Fprint(w, a.name)
	case "/copy": // returns the body while it arrives
		_ = http.NewResponseController(w).EnableFullDuplex()
		_, _ = io.Copy(w, r.Body)
	case "/refuse": // answers without reading the body
		w.WriteHeader(http.StatusConflict)
		fmt.Fprint(w, strings.Repeat("no", 50_000))
	case "/abort":
		fmt.Fprint(w, "begun")
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	case "/wait":
		w.WriteHeader(http.StatusOK)
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
		a.ended <- r.Context().Err()
	}
}

// nodeWithAPI starts a node with an API.
func nodeWithAPI(t *testing.T, name string) (*running, *testAPI) {
	t.Helper()
	a := &testAPI{name, make(chan error, 1)}
	return startNode(t, stateDir(t), newFake(), func(c *Config) { c.NodeAPI = a }), a
}

// request sends a request from one node to another.
func request(t *testing.T, from *running, to, path string, body io.Reader) (*http.Response, error) {
	t.Helper()
	client, err := from.NodeClient(to)
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://any"+path, body)
	if err != nil {
		t.Fatal(err)
	}
	return client.Do(r)
}

func readAll(t *testing.T, resp *http.Response, err error) string {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// TestNodeHTTP sends requests between a manager and a worker: large bodies in both directions, a
// response that does not wait for the body, and connections that end on either side.
func TestNodeHTTP(t *testing.T) {
	manager, _ := nodeWithAPI(t, "manager")
	worker, workerAPI := nodeWithAPI(t, "worker")
	join(t, worker, manager, api.NodeRoleWorker)
	id := worker.NodeID()
	eventually(t, 10*time.Second, "the manager knows the worker's address", func() string {
		if _, err := manager.NodeClient(id); err != nil {
			return err.Error()
		}
		return ""
	})
	for node, name := range map[string]string{id: "worker", manager.NodeID(): "manager"} {
		resp, err := request(t, manager, node, "/name", nil)
		if got := readAll(t, resp, err); got != name {
			t.Errorf("%s answers instead of %s", got, name)
		}
	}

	const size = 32 << 20 // twice the largest message between nodes
	sent, received := sha256.New(), sha256.New()
	body := io.TeeReader(io.LimitReader(rand.NewChaCha8([32]byte{1}), size), sent)
	resp, err := request(t, manager, id, "/copy", body)
	if err != nil {
		t.Fatal(err)
	}
	n, err := io.Copy(received, resp.Body)
	resp.Body.Close()
	if err != nil || n != size || string(received.Sum(nil)) != string(sent.Sum(nil)) {
		t.Errorf("%d of %d bytes returned, %v", n, size, err)
	}

	resp, err = request(t, manager, id, "/refuse", io.LimitReader(rand.NewChaCha8([32]byte{}), size))
	if got := readAll(t, resp, err); resp.StatusCode != http.StatusConflict || len(got) != 100_000 {
		t.Errorf("refused with status %d and %d bytes", resp.StatusCode, len(got))
	}

	resp, err = request(t, manager, id, "/abort", nil)
	if err != nil {
		t.Fatal(err)
	}
	if b, err := io.ReadAll(resp.Body); err == nil || string(b) != "begun" {
		t.Errorf("aborted response: %q, %v", b, err)
	}
	resp.Body.Close()

	// The caller ends a request.
	if resp, err = request(t, manager, id, "/wait", nil); err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if err := <-workerAPI.ended; !errors.Is(err, context.Canceled) {
		t.Errorf("the context of a request without its caller: %v", err)
	}

	// The node stops during a request.
	if resp, err = request(t, manager, id, "/wait", nil); err != nil {
		t.Fatal(err)
	}
	if err := worker.stop(); err != nil {
		t.Error(err)
	}
	<-workerAPI.ended
	_, _ = io.ReadAll(resp.Body) // ends, with or without an error
	resp.Body.Close()
	if _, err := request(t, manager, id, "/name", nil); status.Code(errors.Unwrap(err)) != codes.Unavailable {
		t.Errorf("a stopped node: %v", err)
	}
	if err := manager.stop(); err != nil {
		t.Error(err)
	}
	eventually(t, 10*time.Second, "all goroutines end", func() string {
		stacks := make([]byte, 10<<20)
		all := string(stacks[:runtime.Stack(stacks, true)])
		for _, s := range []string{"rpc.(*HTTP)", "net/http.(*", "copyStream"} {
			if i := strings.Index(all, s); i >= 0 {
				return all[max(0, i-1000):min(len(all), i+1000)]
			}
		}
		return ""
	})
}

// TestNodeHTTPRefusals checks the errors for a worker, an unknown node and a former manager.
func TestNodeHTTPRefusals(t *testing.T) {
	t.Parallel()
	manager, _ := nodeWithAPI(t, "manager")
	worker := startNode(t, stateDir(t), newFake(), nil)
	join(t, worker, manager, api.NodeRoleWorker)
	if _, err := manager.NodeClient("unknown"); !errdefs.IsNotFound(err) {
		t.Errorf("an unknown node: %v", err)
	}
	eventually(t, 10*time.Second, "the manager knows the worker's address", func() string {
		if _, err := manager.NodeClient(worker.NodeID()); err != nil {
			return err.Error()
		}
		return ""
	})
	if _, err := worker.NodeClient(manager.NodeID()); !errdefs.IsNotFound(err) {
		t.Errorf("a worker: %v", err)
	}
	// It cannot connect either if it knows the address.
	client := rpc.NewHTTP(worker.NodeID(), worker.m().conns, func(string) (string, error) { return manager.AdvertiseAddr(), nil }, http.NotFoundHandler(), testLogger())
	defer client.Close()
	if _, err := client.Client(manager.NodeID()).Get("http://any/name"); status.Code(err) != codes.PermissionDenied {
		t.Errorf("a worker that connects: %v", err)
	}
	for _, at := range []*running{manager, worker} {
		former := callerAt(t, at, issue(t, manager, "former", ca.ManagerRole, time.Hour))
		eventually(t, 10*time.Second, "a former manager is refused", func() string { // a new worker does not know the managers yet
			if slices.Contains(former.accepted(), "http") {
				return "accepted"
			}
			return ""
		})
	}
}
