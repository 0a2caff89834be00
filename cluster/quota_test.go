// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/rpc"
)

// TestWorkerQuota checks that a worker cannot send large messages, or have too
// many calls open over all of its connections, and that others are served
// meanwhile.
func TestWorkerQuota(t *testing.T) {
	t.Parallel()
	n := startNode(t, stateDir(t), newFake(), nil)
	w, other := addHostileWorker(t, n, "hostile"), addHostileWorker(t, n, "other")
	conn := dialAs(t, n, w.certificate)
	large := &api.HeartbeatRequest{SessionID: string(make([]byte, rpc.WorkerMessage))}
	if _, err := api.NewDispatcherClient(conn).Heartbeat(t.Context(), large); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("a large message: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	// These streams never send a request.
	refused := make(chan error, 2*rpc.WorkerCalls)
	for i := range rpc.WorkerCalls + 50 {
		if i == rpc.WorkerCalls/2 {
			conn = dialAs(t, n, w.certificate)
		}
		stream, err := api.NewLogBrokerClient(conn).PublishLogs(ctx)
		if err != nil {
			t.Fatal(err)
		}
		go func() { refused <- stream.RecvMsg(new(api.PublishLogsResponse)) }()
	}
	for range 50 {
		if err := <-refused; status.Code(err) != codes.ResourceExhausted {
			t.Fatalf("more calls than allowed: %v", err)
		}
	}
	if _, err := session(t, dialAs(t, n, other.certificate), &api.SessionRequest{Description: description()}); err != nil {
		t.Errorf("another worker: %v", err)
	}
	if _, err := api.NewDispatcherClient(conn).Heartbeat(t.Context(), &api.HeartbeatRequest{}); status.Code(err) == codes.ResourceExhausted {
		t.Errorf("its heartbeat: %v", err)
	}
	cancel()
	eventually(t, 10*time.Second, "the worker is served again", func() string {
		if _, err := api.NewCAClient(conn).GetRootCACertificate(t.Context(), &api.GetRootCACertificateRequest{}); status.Code(err) == codes.ResourceExhausted {
			return err.Error()
		}
		return ""
	})
}
