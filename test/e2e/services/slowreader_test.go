// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"io"
	"testing"
	"time"

	"github.com/docker/docker/pkg/stdcopy"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// A client that stops reading the logs of another node holds up no other, and later gets all of them.
func TestStalledReaderOfServiceLogs(t *testing.T) {
	harness.Parallel(t)
	const tasks, each = 4, 8_000_000
	s := harness.NewSite(t, 2)
	manager := s.Nodes[0]
	manager.Docker("swarm", "init")
	s.Join(1, "worker")
	manager.Docker("service", "create", "-q", "--name", "chatty", "--mode", "replicated-job", "--replicas", "4", "--constraint", "node.role==worker",
		"app:1", "sh", "-c", "yes $(head -c 3999 /dev/zero | tr '\\0' x) | head -c 8000000")
	open := func() io.Reader {
		resp, err := harness.UnixClient(manager.Sock, testutil.Scaled(2*time.Minute)).Get("http://satl/services/chatty/logs?stdout=1")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { resp.Body.Close() })
		return resp.Body
	}
	read := func(who string, logs io.Reader) {
		if n, err := stdcopy.StdCopy(io.Discard, io.Discard, logs); n != tasks*each || err != nil {
			t.Errorf("%s got %d bytes, want %d: %v", who, n, tasks*each, err)
		}
	}
	var stalled []io.Reader
	for range 4 {
		stalled = append(stalled, open())
	}
	read("a reader beside stalled ones", open())
	manager.LogPeak("stalled readers")
	for _, logs := range stalled {
		read("a stalled reader", logs)
	}
}
