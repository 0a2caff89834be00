// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"fmt"
	"io"
	"testing"
	"time"

	"satld/internal/util/loop"
	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// askOnLoopback sends a request to ::1 of a node, which only the forwarder serves.
func askOnLoopback(s *harness.Site, node, port int) error {
	conn, err := harness.DialIn(s.T.Context(), s.NodeNS(node), "tcp", fmt.Sprint("[::1]:", port))
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(testutil.Scaled(10 * time.Second))); err != nil {
		return err
	}
	if _, err := io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n"); err != nil {
		return err
	}
	_, err = conn.Read(make([]byte, 100))
	return err
}

// The forwarder changes a long range after the packet filter, and its last port last. The old task must wait for that on every node.
func TestUpdateOfRangeLosesNoRequest(t *testing.T) {
	harness.LinuxOnly(t, "with pf, each port has a socket on every address of the host")
	harness.RequireTunnels(t)
	requireIPv6(t)
	harness.Parallel(t)
	const last = 12999 // fewer ports are done before a client can tell
	s := harness.NewSite(t, 2)
	s.Join(1, "worker")
	d := s.Nodes[0]
	d.ExpectSatl(0, "", fmt.Sprintf("service create --name ftp -p 5000-%d:5000-%[1]d --constraint node.role==manager --update-order start-first --update-monitor 1s "+
		"%[2]s --health-port %[1]d --health-interval 500ms app:1 /app -addr :%[1]d", last, harness.ProbePath))
	if err := askOnLoopback(s, 0, last); err != nil {
		t.Fatalf("the task runs, but on its own node: %v", err)
	}
	harness.Eventually(t, 20*time.Second, "the other node serves the range", func() bool { return askOnLoopback(s, 1, last) == nil })

	ctx, stop := context.WithCancel(t.Context())
	asking := loop.Go(func() {
		for node := 0; loop.Sleep(ctx, time.Millisecond); node = 1 - node {
			if err := askOnLoopback(s, node, last); err != nil {
				t.Errorf("during the update, on node %d: %v", node, err)
				return
			}
		}
	})
	defer func() { stop(); <-asking }()
	d.ExpectSatl(0, "", "service update --force ftp")
}
