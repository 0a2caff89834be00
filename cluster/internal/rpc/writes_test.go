// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"satld/raft"
	"satld/test/testutil"
)

// dyingLeader accepts a write and dies before it answers.
type dyingLeader struct {
	api.ControlServer
	api.HealthServer
	writes atomic.Int32
	die    func()
}

func (d *dyingLeader) CreateService(ctx context.Context, _ *api.CreateServiceRequest) (*api.CreateServiceResponse, error) {
	d.writes.Add(1)
	go d.die()
	<-ctx.Done()
	return nil, ctx.Err()
}

// RemoveService refuses.
func (d *dyingLeader) RemoveService(context.Context, *api.RemoveServiceRequest) (*api.RemoveServiceResponse, error) {
	return nil, (&raft.WriteError{Reason: raft.ErrNotLeader}).GRPCStatus().Err()
}

func (d *dyingLeader) Check(context.Context, *api.HealthCheckRequest) (*api.HealthCheckResponse, error) {
	return &api.HealthCheckResponse{Status: api.HealthCheckResponse_SERVING}, nil
}

// leaderAt is a ConnProvider that always returns the same leader.
type leaderAt struct{ conn *grpc.ClientConn }

func (l leaderAt) LeaderConn(context.Context) (*grpc.ClientConn, error) { return l.conn, nil }

// If the leader dies during a write, the write is not sent to the next one: the
// client learns that its outcome is unknown (case store-2). Errors of the
// leader itself, and those of writes that were never sent, stay as they are.
func TestLostAnswer(t *testing.T) {
	index := AppliedIndex{Closed: make(chan struct{})}
	leader := &dyingLeader{}
	var listener net.Listener
	serve := func(addr string) *grpc.Server {
		l, err := net.Listen("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		listener = l
		s := grpc.NewServer(grpc.ChainUnaryInterceptor(index.sendIndex))
		api.RegisterControlServer(s, leader)
		api.RegisterHealthServer(s, leader)
		go s.Serve(l)
		return s
	}
	first := serve("127.0.0.1:0")
	addr := listener.Addr().String()
	conn, err := grpc.NewClient("passthrough:///"+addr, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithChainUnaryInterceptor(index.awaitWrite), grpc.WithStatsHandler(sentTracker{}))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	same := func(ctx context.Context) (context.Context, error) { return ctx, nil }
	follower := api.NewRaftProxyControlServer(nil, leaderAt{conn}, same, same)
	ctx, cancel := context.WithTimeout(t.Context(), testutil.Scaled(20*time.Second))
	defer cancel()
	ctx = peer.NewContext(ctx, &peer.Peer{Addr: listener.Addr()}) // a client asked the follower

	_, err = follower.RemoveService(ctx, &api.RemoveServiceRequest{})
	if status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), raft.ErrNotLeader.Error()) {
		t.Errorf("the leader's own refusal: %v", err)
	}
	died := make(chan struct{})
	leader.die = func() {
		first.Stop()
		next := serve(addr) // the next leader
		t.Cleanup(next.Stop)
		leader.die = func() {}
		close(died)
	}
	_, err = follower.CreateService(ctx, &api.CreateServiceRequest{})
	if status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), raft.ErrUnknown.Error()) {
		t.Errorf("a lost answer: %v", err)
	}
	select {
	case <-died:
	case <-ctx.Done():
		t.Fatal("the leader was never asked")
	}
	if writes := leader.writes.Load(); writes != 1 {
		t.Errorf("written %d times", writes)
	}
}

// If a write was never sent, the client learns that nothing was written, which
// gRPC's own error does not say.
func TestUnsentWrite(t *testing.T) {
	index := AppliedIndex{Closed: make(chan struct{})}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
	conn, err := grpc.NewClient("passthrough:///"+l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithChainUnaryInterceptor(explainUnsent, index.awaitWrite), grpc.WithStatsHandler(sentTracker{}))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, err = api.NewControlClient(conn).CreateService(t.Context(), &api.CreateServiceRequest{})
	if status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), "nothing was written") {
		t.Errorf("%v", err)
	}
	_, err = api.NewControlClient(conn).GetService(t.Context(), &api.GetServiceRequest{})
	if status.Code(err) != codes.Unavailable || strings.Contains(err.Error(), "written") {
		t.Errorf("a read: %v", err)
	}
}
