// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"io"
	"testing"
	"time"

	"github.com/docker/docker/pkg/stdcopy"

	"satld/test/testutil"
)

// A client that stops reading the logs of another node holds up no other, and later gets all of them.
func TestStalledReaderOfServiceLogs(t *testing.T) {
	t.Parallel()
	const tasks, each = 4, 8_000_000
	s := newSite(t, 2)
	manager := s.nodes[0]
	manager.docker("swarm", "init", "--advertise-addr", s.addr(0))
	s.join(1, "worker")
	manager.docker("service", "create", "-q", "--name", "chatty", "--mode", "replicated-job", "--replicas", "4", "--constraint", "node.role==worker",
		"app:1", "sh", "-c", "yes $(head -c 3999 /dev/zero | tr '\\0' x) | head -c 8000000")
	open := func() io.Reader {
		resp, err := unixClient(manager.sock, testutil.Scaled(2*time.Minute)).Get("http://satl/services/chatty/logs?stdout=1")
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
	manager.logPeak("stalled readers")
	for _, logs := range stalled {
		read("a stalled reader", logs)
	}
}
