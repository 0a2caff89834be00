// SPDX-License-Identifier: BSD-2-Clause

package probe

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	healthapi "google.golang.org/grpc/health/grpc_health_v1"
	grpcstatus "google.golang.org/grpc/status"
)

// MaxMessage is the largest message, and the largest header, of a gRPC response, in bytes.
const MaxMessage = 16 << 10

// The outcomes of a gRPC health check that was answered.
const (
	Serving        = "serving"
	NotServing     = "not_serving"
	UnknownService = "unknown_service"
	Unimplemented  = "unimplemented"
	NotGRPC        = "not_grpc"
	GRPCError      = "grpc_error" // any other status
)

// GRPC calls grpc.health.v1.Health/Check at the task's own address, over a new
// connection each time. Only SERVING passes.
//
// Rules: docs/reference/health/probes.md, "gRPC probes".
type GRPC struct {
	Target  Target
	Port    uint16
	Service string // "" asks about the whole server
	TLS     *TLS   // nil is plain text
}

// Attempt implements Probe. The result is exit code -1 if no answer arrives in
// time, and 1 for any other failure.
func (p *GRPC) Attempt(ctx context.Context, o Order) Result {
	return timed(o, func() Result {
		l, failure := p.Target.connect(ctx, p.Port, p.TLS, o.Timeout, "h2")
		if failure != nil {
			return *failure
		}
		ctx, cancel := context.WithDeadline(ctx, l.deadline)
		defer cancel()
		conn := &grpcConn{link: l}
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // grpc-go would wait up to 5 s for a blocked write
		answer, err := p.check(ctx, conn)
		if err != nil {
			return p.failure(ctx, err, conn, o.Timeout)
		}
		return p.judge(answer)
	})
}

// check makes the call over conn. grpc-go never dials, so it knows no proxy and no other host.
func (p *GRPC) check(ctx context.Context, conn *grpcConn) (healthapi.HealthCheckResponse_ServingStatus, error) {
	authority, security := netip.AddrPortFrom(conn.addr, p.Port).String(), insecure.NewCredentials()
	if p.TLS != nil {
		authority, security = cmp.Or(hostOf(p.TLS.ServerName), authority), secured{security}
	}
	client, err := grpc.NewClient("passthrough:///task", grpc.WithContextDialer(conn.take), grpc.WithNoProxy(),
		grpc.WithTransportCredentials(security), grpc.WithAuthority(authority), grpc.WithUserAgent(userAgent),
		grpc.WithDisableRetry(), grpc.WithMaxHeaderListSize(MaxMessage), grpc.WithStaticStreamWindowSize(1<<16),
		grpc.WithReadBufferSize(1024), grpc.WithWriteBufferSize(1024))
	if err != nil {
		return 0, err
	}
	defer client.Close()
	answer, err := healthapi.NewHealthClient(client).Check(ctx, &healthapi.HealthCheckRequest{Service: p.Service}, grpc.MaxCallRecvMsgSize(MaxMessage))
	_ = conn.note(nil, errCallOver) // returns its argument
	return answer.GetStatus(), err
}

// judge returns the result of an answer.
func (p *GRPC) judge(answer healthapi.HealthCheckResponse_ServingStatus) Result {
	subject := "the gRPC server"
	if p.Service != "" {
		subject = fmt.Sprintf("gRPC service %q", p.Service)
	}
	switch answer {
	case healthapi.HealthCheckResponse_SERVING:
		return Result{Outcome: Serving, By: p.Target.answerer(), Output: clip(subject + " is SERVING")}
	case healthapi.HealthCheckResponse_SERVICE_UNKNOWN:
		return p.Target.rejected(PhaseStatus, UnknownService, "the gRPC server knows no health status of service %q", p.Service)
	default:
		return p.Target.rejected(PhaseStatus, NotServing, "%s is %v", subject, answer)
	}
}

// failure returns the result of a call that failed with err.
func (p *GRPC) failure(ctx context.Context, err error, conn *grpcConn, timeout time.Duration) Result {
	const doing = "wait for the gRPC response"
	status := grpcstatus.Convert(err)
	first, broke := conn.seen()
	switch code := status.Code(); {
	case code == codes.NotFound:
		return p.judge(healthapi.HealthCheckResponse_SERVICE_UNKNOWN)
	case code == codes.Unimplemented:
		return p.Target.rejected(PhaseStatus, Unimplemented, "the server does not implement grpc.health.v1.Health: %s", status.Message())
	case code == codes.DeadlineExceeded, ctx.Err() != nil:
		return broken(PhaseResponse, context.DeadlineExceeded, timeout, doing)
	case beginsTLS(first):
		return p.Target.rejected(PhaseResponse, NotGRPC, "the port expects TLS")
	case bytes.HasPrefix(first, []byte("HTTP/")):
		return p.Target.rejected(PhaseResponse, NotGRPC, "the port answers in HTTP/1, not gRPC")
	case len(first) > frameType && first[frameType] != settingsFrame:
		return p.Target.rejected(PhaseResponse, NotGRPC, "the port does not speak gRPC")
	case code != codes.Unavailable || errors.Is(broke, errCallOver):
		return p.Target.rejected(PhaseStatus, GRPCError, "gRPC status %v: %s", code, status.Message())
	case errors.Is(broke, errLongResponse):
		return p.Target.rejected(PhaseResponse, GRPCError, "%v", broke)
	case isAlert(broke):
		return p.Target.handshakeFailure(broke, timeout)
	}
	r := broken(PhaseResponse, broke, timeout, doing)
	if p.TLS == nil && len(first) == 0 && r.ExitCode > 0 {
		r.Output += " (the port may expect TLS)"
	}
	return r
}

// An HTTP/2 server begins with a SETTINGS frame (RFC 9113, section 3.4).
const (
	frameType     = 3 // its offset
	settingsFrame = 4
)

// secured tells grpc-go that its connection has TLS already, so that it sends the scheme https.
type secured struct {
	credentials.TransportCredentials
}

// Info implements credentials.TransportCredentials.
func (secured) Info() credentials.ProtocolInfo {
	return credentials.ProtocolInfo{SecurityProtocol: "tls"}
}

var errCallOver = errors.New("the call is over")

// grpcConn is the one connection of an attempt. It reads about maxRead bytes at most, and
// keeps what explains a failure, because grpc-go reports only text.
type grpcConn struct {
	link
	taken  atomic.Bool
	closed sync.Once

	mu    sync.Mutex
	read  int
	first []byte // the first bytes of the server
	err   error  // the first one; errCallOver if there was none during the call
}

// take returns the connection, once.
func (c *grpcConn) take(context.Context, string) (net.Conn, error) {
	if c.taken.Swap(true) {
		return nil, errors.New("the server has ended the connection")
	}
	return c, nil
}

// Read implements net.Conn.
func (c *grpcConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	return n, c.note(p[:n], err)
}

// Write implements net.Conn.
func (c *grpcConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	return n, c.note(nil, err)
}

// Close implements net.Conn.
func (c *grpcConn) Close() error {
	c.closed.Do(c.finish)
	return nil
}

// note records what was read and an error. It returns the error, or that too much was read.
func (c *grpcConn) note(data []byte, err error) error {
	const keep = len("HTTP/")
	c.mu.Lock()
	defer c.mu.Unlock()
	c.first = append(c.first, data[:min(len(data), keep-len(c.first))]...)
	if c.read += len(data); err == nil && c.read > maxRead {
		err = errLongResponse
	}
	if c.err == nil && !errors.Is(err, net.ErrClosed) && !errors.Is(err, os.ErrClosed) {
		c.err = err
	}
	return err
}

// seen returns what note has recorded.
func (c *grpcConn) seen() (first []byte, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.first, c.err
}
