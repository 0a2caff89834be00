// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math"
	"net"
	"reflect"
	"runtime/debug"

	"github.com/moby/swarmkit/v2/ca"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"satld/internal/util/pipe"
)

// maxMessage bounds a gRPC message between managers, in bytes. It is enough for a service with
// large configs. A full list of tasks may be larger, but is only sent within this process.
const maxMessage = 16 << 20

// Servers are the gRPC servers of one membership. Those for other nodes check the caller's
// certificate. A manager forwards requests for the leader in the caller's name.
type Servers struct {
	Managers  *grpc.Server   // for callers with a manager's certificate
	Workers   *grpc.Server   // for callers with a worker's certificate, with lower limits
	Anonymous *grpc.Server   // for callers without a certificate: only what joining needs
	Local     *grpc.Server   // for this process, without checks
	Pipe      *pipe.Listener // leads to Local
	http      *HTTP
	creds     *ca.MutableTLSCreds
}

// NewServers returns servers that answer the calls for every node. It also completes the router's
// connections, which must not be used before. streams is nil on a worker.
func NewServers(r *Router, streams *Streams, http *HTTP, applied AppliedIndex, log *slog.Logger) *Servers {
	r.Conns.unary = []grpc.UnaryClientInterceptor{applied.awaitWrite}
	if q := r.Quorum; q != nil {
		r.Conns.unary = append(r.Conns.unary, q.untilReplaced)
		r.Conns.stream = []grpc.StreamClientInterceptor{q.streamUntilReplaced}
		at := q.Raft.MemberAt
		streams.Member.Store(&at) // from now on raft connects to other managers
	}
	node := nodeServer{r, streams, http}
	s := &Servers{Pipe: pipe.New(), http: http, creds: r.Access.Sec.ServerTLSCreds}
	creds := grpc.Creds(routedCreds{s.creds})
	recoverUnary, recoverStream := recoverCalls(log)
	pings := grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: peerSilence / 2, PermitWithoutStream: true})
	unary, stream := grpc.ChainUnaryInterceptor(recoverUnary, applied.sendIndex), grpc.ChainStreamInterceptor(recoverStream)
	buffer := grpc.ReadBufferSize(readBuffer)
	s.Managers = grpc.NewServer(creds, buffer, grpc.MaxRecvMsgSize(maxMessage), unary, stream, pings,
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: peerSilence, Timeout: peerAnswer})) // ends the streams of a lost machine
	s.Workers = grpc.NewServer(creds, buffer, grpc.MaxRecvMsgSize(WorkerMessage), grpc.InTapHandle(newQuota().take), unary, stream, pings,
		grpc.StaticStreamWindowSize(workerWindow), grpc.StaticConnWindowSize(callWindow))
	s.Anonymous = grpc.NewServer(creds, buffer, grpc.MaxRecvMsgSize(AnonymousMessage), grpc.MaxConcurrentStreams(anonymousStreams),
		grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionAge: anonymousAge, MaxConnectionAgeGrace: peerSilence}), pings,
		grpc.ChainUnaryInterceptor(recoverUnary), stream, grpc.UnknownServiceHandler(refuseAnonymous))
	s.Local = newLocalServer(unary, stream)
	s.Managers.RegisterService(&nodeService, node)
	s.Workers.RegisterService(&nodeService, node)
	return s
}

func newLocalServer(options ...grpc.ServerOption) *grpc.Server {
	return grpc.NewServer(append(options, grpc.MaxRecvMsgSize(math.MaxInt32),
		grpc.StaticStreamWindowSize(callWindow), grpc.StaticConnWindowSize(callWindow))...)
}

// DialLocal returns this process's connection to its own services.
func (s *Servers) DialLocal(applied AppliedIndex) (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///local",
		grpc.WithContextDialer(s.Pipe.Dial),
		grpc.WithChainUnaryInterceptor(explainUnsent, applied.awaitWrite), grpc.WithStatsHandler(sentTracker{}),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithNoProxy(), grpc.WithStaticStreamWindowSize(callWindow), grpc.WithStaticConnWindowSize(callWindow),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
}

// Run serves other nodes on the listener, and this process, until parent is done or the
// listener fails.
func (s *Servers) Run(parent context.Context, listener net.Listener) error {
	g, ctx := errgroup.WithContext(parent)
	router := newConnRouter(listener, s.creds)
	g.Go(router.run)
	g.Go(func() error { return s.Managers.Serve(router.managers) })
	g.Go(func() error { return s.Workers.Serve(router.workers) })
	g.Go(func() error { return s.Anonymous.Serve(router.anonymous) })
	g.Go(func() error { return s.Local.Serve(s.Pipe) })
	httpEnded := make(chan struct{})
	g.Go(func() error {
		defer close(httpEnded)
		return s.http.run(ctx)
	})
	g.Go(func() error {
		<-ctx.Done()
		router.close()
		<-httpEnded // its last responses go through the servers
		s.Local.Stop()
		s.Anonymous.Stop()
		s.Workers.Stop()
		s.Managers.Stop()
		return nil
	})
	if err := g.Wait(); err != nil && parent.Err() == nil {
		return fmt.Errorf("serve other nodes on %s: %w", listener.Addr(), err)
	}
	return nil
}

// recoverCalls returns interceptors that recover from a panic in a handler, which would end
// the daemon. They log it with its stack and answer with codes.Internal.
func recoverCalls(log *slog.Logger) (grpc.UnaryServerInterceptor, grpc.StreamServerInterceptor) {
	unary := func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (resp any, err error) {
		defer recoverPanic(log, info.FullMethod, &err)
		resp, err = handler(ctx, req)
		if v := reflect.ValueOf(resp); err == nil && (!v.IsValid() || v.Kind() == reflect.Pointer && v.IsNil()) {
			// gRPC panics on a nil response. SwarmKit's NodeCertificateStatus
			// returns one when the certificate authority restarts while a node
			// waits.
			return nil, status.Error(codes.Unavailable, "the manager dropped the request: try again")
		}
		return resp, err
	}
	stream := func(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) (err error) {
		defer recoverPanic(log, info.FullMethod, &err)
		return handler(srv, stream)
	}
	return unary, stream
}

// panicMessage is the caller's error when a handler panics.
const panicMessage = "internal error of the manager: see its log"

// storeFrames are functions of the store that run other code while they hold the store's lock.
// They do not release it if that code panics.
var storeFrames = [][]byte{[]byte("store.(*MemoryStore).update("), []byte("store.(*MemoryStore).Batch(")}

// recoverPanic, when deferred, turns a panic into an error. It does not recover within a
// transaction: the store would stay locked, and a daemon that restarts is better than one that
// hangs.
func recoverPanic(log *slog.Logger, method string, err *error) {
	cause := recover()
	if cause == nil {
		return
	}
	stack := debug.Stack()
	log.Error("gRPC handler panicked", "method", method, "err", cause, "stack", string(stack))
	for _, frame := range storeFrames {
		if bytes.Contains(stack, frame) {
			panic(cause)
		}
	}
	*err = status.Error(codes.Internal, panicMessage)
}
