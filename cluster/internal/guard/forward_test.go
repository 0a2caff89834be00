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
	"google.golang.org/grpc/metadata"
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

// metadataServer reports the metadata of a heartbeat.
type metadataServer struct {
	api.DispatcherServer
	got chan metadata.MD
}

func (s metadataServer) Heartbeat(ctx context.Context, _ *api.HeartbeatRequest) (*api.HeartbeatResponse, error) {
	md, _ := metadata.FromIncomingContext(ctx)
	s.got <- md
	return &api.HeartbeatResponse{}, nil
}

func TestLeaderGetsTheCallersMetadata(t *testing.T) {
	leader := metadataServer{got: make(chan metadata.MD, 1)}
	follower := serveDispatcher(t, api.NewRaftProxyDispatcherServer(nil, supposedLeader{serveDispatcher(t, leader)}, nil, forwardOnce))
	ctx := metadata.AppendToOutgoingContext(t.Context(), "run", "7")
	if _, err := api.NewDispatcherClient(follower).Heartbeat(ctx, &api.HeartbeatRequest{}); err != nil {
		t.Fatal(err)
	}
	if got := (<-leader.got).Get("run"); len(got) != 1 || got[0] != "7" {
		t.Errorf("the leader has got %q", got)
	}
}
