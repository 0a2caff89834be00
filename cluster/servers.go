// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"net"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/moby/swarmkit/v2/manager/health"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	"satld/internal/pipe"
)

// maxMessage bounds a gRPC message between managers, in bytes. It is enough for a service with
// large configs. A full list of tasks may be larger, but is only sent within this process.
const maxMessage = 16 << 20

// servers are the gRPC servers of one membership. Those for other nodes check the caller's
// certificate. A manager forwards requests for the leader in the caller's name.
type servers struct {
	managers  *grpc.Server   // for callers with a manager's certificate
	workers   *grpc.Server   // for callers with a worker's certificate, with lower limits
	anonymous *grpc.Server   // for callers without a certificate: only what joining needs
	local     *grpc.Server   // for this process, without checks
	pipe      *pipe.Listener // leads to local
	http      *nodeHTTP
	creds     *ca.MutableTLSCreds
}

// newServers returns servers that answer the calls for every node.
func newServers(node nodeServer, applied appliedIndex, log *slog.Logger) *servers {
	s := &servers{pipe: pipe.New(), http: node.http, creds: node.access.id.sec.ServerTLSCreds}
	creds := grpc.Creds(routedCreds{s.creds})
	recoverUnary, recoverStream := recoverCalls(log)
	pings := grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: peerSilence / 2, PermitWithoutStream: true})
	unary, stream := grpc.ChainUnaryInterceptor(recoverUnary, applied.sendIndex), grpc.ChainStreamInterceptor(recoverStream)
	s.managers = grpc.NewServer(creds, grpc.MaxRecvMsgSize(maxMessage), unary, stream, pings,
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: peerSilence, Timeout: peerAnswer})) // ends the streams of a lost machine
	s.workers = grpc.NewServer(creds, grpc.MaxRecvMsgSize(workerMessage), grpc.InTapHandle(newQuota().take), unary, stream, pings)
	s.anonymous = grpc.NewServer(creds, grpc.MaxRecvMsgSize(anonymousMessage), grpc.MaxConcurrentStreams(anonymousStreams),
		grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionAge: anonymousAge, MaxConnectionAgeGrace: peerSilence}), pings,
		grpc.ChainUnaryInterceptor(recoverUnary), stream, grpc.UnknownServiceHandler(refuseAnonymous))
	s.local = grpc.NewServer(grpc.MaxRecvMsgSize(math.MaxInt32), unary, stream)
	s.managers.RegisterService(&nodeService, node)
	s.workers.RegisterService(&nodeService, node)
	return s
}

// addManagerServices adds SwarmKit's services, which managers serve.
func (s *servers) addManagerServices(l *leadership) {
	q := l.quorum
	ctl := newControl(q, l.access.id.sec, l.log)
	dispatch, broker := dispatcherServer{l.dispatcher}, logServer{l.logs, l.store, newLogFlow()}
	healthy := health.NewHealthServer()
	healthy.SetServingStatus("Raft", api.HealthCheckResponse_SERVING)
	auth, forward := l.access.authorize, ca.WithMetadataForwardTLSInfo

	for _, to := range []*grpc.Server{s.managers, s.workers, s.anonymous} {
		api.RegisterCAServer(to, api.NewRaftProxyCAServer(api.NewAuthenticatedWrapperCAServer(l.ca, auth), q, nil, forward))
		api.RegisterNodeCAServer(to, api.NewRaftProxyNodeCAServer(api.NewAuthenticatedWrapperNodeCAServer(l.ca, auth), q, nil, forward))
	}
	for _, to := range []*grpc.Server{s.managers, s.workers} {
		api.RegisterDispatcherServer(to, api.NewRaftProxyDispatcherServer(api.NewAuthenticatedWrapperDispatcherServer(dispatch, auth), q, nil, forward))
		api.RegisterLogBrokerServer(to, api.NewRaftProxyLogBrokerServer(api.NewAuthenticatedWrapperLogBrokerServer(broker, auth), q, nil, forward))
		api.RegisterControlServer(to, api.NewAuthenticatedWrapperControlServer(ctl, auth))
		api.RegisterLogsServer(to, api.NewAuthenticatedWrapperLogsServer(broker, auth))
		api.RegisterHealthServer(to, api.NewAuthenticatedWrapperHealthServer(healthy, auth))
	}

	// Requests of this process are forwarded as this node's own.
	asLocal, unchanged := l.access.asLocal, func(ctx context.Context) (context.Context, error) { return ctx, nil }
	api.RegisterControlServer(s.local, &localReads{ControlServer: api.NewRaftProxyControlServer(ctl, q, asLocal, unchanged), local: ctl, leads: q.raft.Leads, behind: q.behind})
	api.RegisterLogsServer(s.local, api.NewRaftProxyLogsServer(broker, q, asLocal, unchanged))
	api.RegisterDispatcherServer(s.local, api.NewRaftProxyDispatcherServer(dispatch, q, asLocal, unchanged))
	api.RegisterCAServer(s.local, api.NewRaftProxyCAServer(l.ca, q, asLocal, unchanged))
	api.RegisterNodeCAServer(s.local, api.NewRaftProxyNodeCAServer(l.ca, q, asLocal, unchanged))
	api.RegisterLogBrokerServer(s.local, api.NewRaftProxyLogBrokerServer(broker, q, asLocal, unchanged))
}

// dialLocal returns this process's connection to its own services.
func (s *servers) dialLocal(applied appliedIndex) (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///local",
		grpc.WithContextDialer(s.pipe.Dial),
		grpc.WithChainUnaryInterceptor(explainUnsent, applied.awaitWrite), grpc.WithStatsHandler(sentTracker{}),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithNoProxy(),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
}

// run serves other nodes on the listener, and this process, until ctx is done.
func (s *servers) run(ctx context.Context, listener net.Listener) error {
	g, ctx := errgroup.WithContext(ctx)
	router := newConnRouter(listener, s.creds)
	g.Go(router.run)
	g.Go(func() error { return s.managers.Serve(router.managers) })
	g.Go(func() error { return s.workers.Serve(router.workers) })
	g.Go(func() error { return s.anonymous.Serve(router.anonymous) })
	g.Go(func() error { return s.local.Serve(s.pipe) })
	httpEnded := make(chan struct{})
	g.Go(func() error {
		defer close(httpEnded)
		return s.http.run(ctx)
	})
	g.Go(func() error {
		<-ctx.Done()
		router.close()
		<-httpEnded // its last responses go through the servers
		s.local.Stop()
		s.anonymous.Stop()
		s.workers.Stop()
		s.managers.Stop()
		return nil
	})
	if err := g.Wait(); err != nil && ctx.Err() == nil {
		return fmt.Errorf("serve other nodes on %s: %w", listener.Addr(), err)
	}
	return nil
}
