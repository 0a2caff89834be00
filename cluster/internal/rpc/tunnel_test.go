// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"net"
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/remotes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestTunnelsLeadOnlyToManagers(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	addr := l.Addr().String()
	r := &Router{Remotes: remotes.NewRemotes(api.Peer{Addr: "127.0.0.1:0"}), Sockets: HostSockets{}}
	if _, err := r.dialManager(t.Context(), addr); status.Code(err) != codes.PermissionDenied {
		t.Fatalf("another port of a manager's host: %v", err)
	}
	r.Remotes.Observe(api.Peer{Addr: addr}, remotes.DefaultObservationWeight)
	conn, err := r.dialManager(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
}
