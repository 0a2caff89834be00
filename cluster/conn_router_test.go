// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/rpc"
)

// Callers without a certificate can neither use up a node's file descriptors or
// memory, nor keep others out. TestSilentConnections in package rpc checks which of their
// connections are closed when, in virtual time.
func TestManyAnonymousConnections(t *testing.T) {
	t.Parallel()
	n := startNode(t, stateDir(t), newFake(), nil)
	const many = rpc.MaxAnonymous + 100
	// Each connection has a reader that waits for its end. Polling with a short deadline would not
	// do: on a busy machine it expires before the read, and a closed connection looks open.
	var closed atomic.Int64
	for range many {
		c, err := net.Dial("tcp", n.AdvertiseAddr())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		go func() {
			io.Copy(io.Discard, c)
			closed.Add(1)
		}()
	}
	eventually(t, time.Minute, "the first have given way", func() string {
		if got := closed.Load(); got < many-rpc.MaxAnonymous {
			return fmt.Sprintf("%d are closed", got)
		}
		return ""
	})
	join(t, startNode(t, stateDir(t), newFake(), nil), n, api.NodeRoleManager)

	conn := dialAs(t, n)
	if _, err := api.NewCAClient(conn).GetRootCACertificate(t.Context(), &api.GetRootCACertificateRequest{}); err != nil {
		t.Errorf("the root's certificate, which a join begins with: %v", err)
	}
	_, err := api.NewNodeCAClient(conn).IssueNodeCertificate(t.Context(), &api.IssueNodeCertificateRequest{CSR: make([]byte, 2*rpc.AnonymousMessage)})
	if status.Code(err) != codes.ResourceExhausted {
		t.Errorf("a large message of an anonymous caller: %v", err)
	}
	if _, err := api.NewControlClient(conn).ListNodes(t.Context(), &api.ListNodesRequest{}); status.Code(err) != codes.PermissionDenied {
		t.Errorf("an anonymous caller lists the nodes: %v", err)
	}
}
