// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"context"
	"net"
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
)

type heartbeatServer struct{ api.DispatcherServer }

func (heartbeatServer) Heartbeat(context.Context, *api.HeartbeatRequest) (*api.HeartbeatResponse, error) {
	return &api.HeartbeatResponse{}, nil
}

// supposedLeader is the node that a manager takes for the leader.
type supposedLeader struct{ conn *grpc.ClientConn }

func (l supposedLeader) LeaderConn(context.Context) (*grpc.ClientConn, error) { return l.conn, nil }

func serveDispatcher(t *testing.T, d api.DispatcherServer) *grpc.ClientConn {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer()
	api.RegisterDispatcherServer(s, d)
	go s.Serve(l)
	t.Cleanup(s.Stop)
	conn, err := grpc.NewClient("passthrough:///"+l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

func TestRequestIsForwardedOnce(t *testing.T) {
	conn := serveDispatcher(t, heartbeatServer{})
	for hops, want := range []codes.Code{codes.OK, codes.OK, codes.Unavailable} {
		_, err := api.NewDispatcherClient(conn).Heartbeat(t.Context(), &api.HeartbeatRequest{})
		if status.Code(err) != want {
			t.Errorf("through %d managers: %v, want %v", hops, err, want)
		}
		conn = serveDispatcher(t, api.NewRaftProxyDispatcherServer(nil, supposedLeader{conn}, nil, forwardOnce))
	}
}
