// SPDX-License-Identifier: BSD-2-Clause

// Package guard serves SwarmKit's gRPC services with the checks that they lack, and without the
// methods that satld does not use.
//
// SwarmKit trusts what nodes send. It processes much of it after it has answered the request, in
// goroutines of the scheduler and the certificate authority, where a panic ends the
// daemon. So invalid messages are refused before SwarmKit sees them. FuzzPort in package cluster
// calls every method without a certificate, as a worker, and as a removed node.
package guard

import (
	"context"
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"sync"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/moby/swarmkit/v2/manager/health"
	"github.com/moby/swarmkit/v2/manager/logbroker"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/dispatch"
	"satld/cluster/internal/rpc"
)

// Services are the leader's components that serve gRPC. They live as long as the membership,
// and are started and stopped with each period of leadership.
type Services struct {
	Dispatcher  *dispatch.Dispatcher
	CA          *CAServer
	Logs        *logbroker.LogBroker
	DeployStack rpc.Call
	RunDeploy   rpc.Call
}

// Register adds SwarmKit's services, which managers serve. unlockKey returns the key that
// protects the files of a manager with a new certificate.
func Register(s *rpc.Servers, a *rpc.Access, q *rpc.Quorum, nodes dispatch.Nodes, unlockKey func() ca.KEKData, log *slog.Logger) Services {
	authority := &CAServer{Server: ca.NewServer(a.Store, a.Sec), store: a.Store, unlockKey: unlockKey}
	dispatcher := &dispatch.Dispatcher{Store: a.Store, Self: a.Sec.ClientTLSCreds.NodeID(), Managers: q.FollowManagers, Nodes: nodes, Log: log}
	ctl := newControl(q, a.Sec, log)
	l := Services{dispatcher, authority, logbroker.New(a.Store), rpc.Handle(rpc.ManagerOnly, ctl.deployStack), rpc.Handle(rpc.ManagerOnly, ctl.runDeploy)}
	agents, broker := dispatcherServer{dispatcher}, logServer{l.Logs, a.Store, newLogFlow()}
	healthy := health.NewHealthServer()
	healthy.SetServingStatus("Raft", api.HealthCheckResponse_SERVING)
	auth, forward := a.Authorize, forwardOnce

	for _, to := range []*grpc.Server{s.Managers, s.Workers, s.Anonymous} {
		api.RegisterCAServer(to, api.NewRaftProxyCAServer(api.NewAuthenticatedWrapperCAServer(l.CA, auth), q, nil, forward))
		api.RegisterNodeCAServer(to, api.NewRaftProxyNodeCAServer(api.NewAuthenticatedWrapperNodeCAServer(l.CA, auth), q, nil, forward))
	}
	for _, to := range []*grpc.Server{s.Managers, s.Workers} {
		api.RegisterDispatcherServer(to, api.NewRaftProxyDispatcherServer(api.NewAuthenticatedWrapperDispatcherServer(agents, auth), q, nil, forward))
		api.RegisterLogBrokerServer(to, api.NewRaftProxyLogBrokerServer(api.NewAuthenticatedWrapperLogBrokerServer(broker, auth), q, nil, forward))
		api.RegisterControlServer(to, api.NewAuthenticatedWrapperControlServer(ctl, auth))
		api.RegisterLogsServer(to, api.NewAuthenticatedWrapperLogsServer(broker, auth))
		api.RegisterHealthServer(to, api.NewAuthenticatedWrapperHealthServer(healthy, auth))
	}

	// Requests of this process are forwarded as this node's own.
	asLocal, unchanged := a.AsLocal, func(ctx context.Context) (context.Context, error) { return ctx, nil }
	api.RegisterControlServer(s.Local, &localReads{ControlServer: api.NewRaftProxyControlServer(ctl, q, asLocal, unchanged), local: ctl, leads: q.Raft.Leads, behind: q.Behind})
	api.RegisterLogsServer(s.Local, api.NewRaftProxyLogsServer(broker, q, asLocal, unchanged))
	api.RegisterDispatcherServer(s.Local, api.NewRaftProxyDispatcherServer(agents, q, asLocal, unchanged))
	api.RegisterCAServer(s.Local, api.NewRaftProxyCAServer(l.CA, q, asLocal, unchanged))
	api.RegisterNodeCAServer(s.Local, api.NewRaftProxyNodeCAServer(l.CA, q, asLocal, unchanged))
	api.RegisterLogBrokerServer(s.Local, api.NewRaftProxyLogBrokerServer(broker, q, asLocal, unchanged))
	return l
}

// dispatcherServer is the dispatcher with checks of its requests.
type dispatcherServer struct{ *dispatch.Dispatcher }

var _ api.DispatcherServer = dispatcherServer{}

// Session checks the node's description.
func (a dispatcherServer) Session(r *api.SessionRequest, stream api.Dispatcher_SessionServer) error {
	if err := checkDescription(r.Description); err != nil {
		return err
	}
	return a.Dispatcher.Session(r, stream)
}

// UpdateTaskStatus checks the statuses. The dispatcher refuses those of other nodes' tasks.
func (a dispatcherServer) UpdateTaskStatus(ctx context.Context, r *api.UpdateTaskStatusRequest) (*api.UpdateTaskStatusResponse, error) {
	if err := checkStatuses(r.Updates); err != nil {
		return nil, err
	}
	return a.Dispatcher.UpdateTaskStatus(ctx, r)
}

// CAServer is SwarmKit's certificate authority with checks of its requests.
type CAServer struct {
	*ca.Server
	store     *store.MemoryStore
	unlockKey func() ca.KEKData
	// issuing is held for reading by requests for certificates, and for writing by Stop. If a
	// request were underway at a Stop, SwarmKit would dereference nil and never release its
	// lock.
	issuing sync.RWMutex
}

var (
	_ api.NodeCAServer = (*CAServer)(nil)
	_ api.CAServer     = (*CAServer)(nil)
)

// IssueNodeCertificate checks the certificate request.
func (a *CAServer) IssueNodeCertificate(ctx context.Context, r *api.IssueNodeCertificateRequest) (*api.IssueNodeCertificateResponse, error) {
	if err := checkCertificateRequest(r); err != nil {
		return nil, err
	}
	a.issuing.RLock()
	defer a.issuing.RUnlock()
	if err := a.loadSigner(ctx); err != nil {
		return nil, err
	}
	return a.Server.IssueNodeCertificate(ctx, r)
}

// loadSigner loads the root's key if SwarmKit could not at its start, because the clock was
// before the root's validity.
func (a *CAServer) loadSigner(ctx context.Context) (err error) {
	if _, err := a.RootCA().Signer(); err == nil {
		return nil
	}
	var clusters []*api.Cluster
	a.store.View(func(tx store.ReadTx) { clusters, err = store.FindClusters(tx, store.All) })
	if err == nil && len(clusters) > 0 {
		err = a.UpdateRootCA(ctx, clusters[0], nil)
	}
	if err != nil {
		return status.Errorf(codes.FailedPrecondition, "the leader cannot issue certificates: %v; check its clock", err)
	}
	return nil
}

// GetUnlockKey returns the key that protects the files of a manager with a new certificate.
func (a *CAServer) GetUnlockKey(context.Context, *api.GetUnlockKeyRequest) (*api.GetUnlockKeyResponse, error) {
	key := a.unlockKey()
	return &api.GetUnlockKeyResponse{UnlockKey: key.KEK, Version: api.Version{Index: key.Version}}, nil
}

// Stop ends Run, which must have been called. It waits until Run is ready; otherwise the next
// Run would panic.
func (a *CAServer) Stop() error {
	<-a.Ready()
	a.issuing.Lock()
	defer a.issuing.Unlock()
	return a.Server.Stop()
}

// logServer is SwarmKit's log broker with additional checks.
type logServer struct {
	*logbroker.LogBroker
	store *store.MemoryStore
	flow  *logFlow
}

var (
	_ api.LogsServer      = logServer{}
	_ api.LogBrokerServer = logServer{}
)

// SubscribeLogs refuses selectors with nodes, because SwarmKit miscounts them and panics.
func (l logServer) SubscribeLogs(r *api.SubscribeLogsRequest, stream api.Logs_SubscribeLogsServer) error {
	if r.Selector != nil && len(r.Selector.NodeIDs) > 0 {
		return invalid("logs are selected by service or task, not by node")
	}
	return l.flow.subscribe(l.LogBroker, r, stream)
}

// ListenSubscriptions tells a node whose output is wanted.
func (l logServer) ListenSubscriptions(r *api.ListenSubscriptionsRequest, stream api.LogBroker_ListenSubscriptionsServer) error {
	return l.LogBroker.ListenSubscriptions(r, listenerStream{stream, l.flow})
}

// PublishLogs refuses output of other nodes' tasks.
func (l logServer) PublishLogs(stream api.LogBroker_PublishLogsServer) error {
	caller, err := ca.RemoteNode(stream.Context())
	if err != nil {
		return err
	}
	return l.LogBroker.PublishLogs(publisherStream{nodeLogStream{stream, l.store, caller.NodeID}, l.flow})
}

// nodeLogStream is a stream of task output from one node.
type nodeLogStream struct {
	api.LogBroker_PublishLogsServer
	store *store.MemoryStore
	node  string
}

// Recv returns the next message. Its lines must belong to the node's tasks, or
// to tasks that are no longer in the store.
func (s nodeLogStream) Recv() (*api.PublishLogsMessage, error) {
	m, err := s.LogBroker_PublishLogsServer.Recv()
	if err != nil {
		return nil, err
	}
	s.store.View(func(tx store.ReadTx) {
		for _, line := range m.Messages {
			if t := store.GetTask(tx, line.Context.TaskID); t != nil && t.NodeID != s.node {
				err = status.Errorf(codes.PermissionDenied, "task %s does not run on node %s", t.ID, s.node)
				return
			}
		}
	})
	if err != nil {
		return nil, err
	}
	return m, nil
}

const (
	// maxDescription bounds a node's description, in bytes. All managers store
	// it. A usual one has 1 KiB.
	maxDescription = 256 << 10
	// maxStatus bounds the status of one task, in bytes.
	maxStatus = 256 << 10
)

// checkDescription checks a node's description of itself. nil means that it is
// unchanged.
func checkDescription(d *api.NodeDescription) error {
	switch {
	case d == nil:
		return nil
	case d.Size() > maxDescription:
		return invalid("the node's description has %d bytes, more than %d", d.Size(), maxDescription)
	case d.Engine == nil || d.Platform == nil || d.Resources == nil:
		return invalid("the node's description lacks its engine, platform or resources")
	case len(d.Resources.Generic) > 0:
		// The scheduler does not count them.
		return invalid("generic resources are not supported")
	case len(d.CSIInfo) > 0:
		return invalid("CSI plugins are not supported")
	}
	return nil
}

// checkStatuses checks a node's report about the state of its tasks.
func checkStatuses(updates []*api.UpdateTaskStatusRequest_TaskStatusUpdate) error {
	for _, u := range updates {
		if u.Status == nil {
			continue // the dispatcher skips it
		}
		if u.Status.Size() > maxStatus {
			return invalid("the status of task %s has %d bytes, more than %d", u.TaskID, u.Status.Size(), maxStatus)
		}
		if _, known := api.TaskState_name[int32(u.Status.State)]; !known {
			return invalid("task %s has the unknown state %d", u.TaskID, u.Status.State)
		}
		if u.Status.Timestamp == nil {
			continue
		}
		if _, err := gogotypes.TimestampFromProto(u.Status.Timestamp); err != nil {
			return invalid("the status of task %s: %v", u.TaskID, err)
		}
	}
	return nil
}

// checkCertificateRequest checks a request for a certificate. It must be signed
// with its own key, which must be of the kind that nodes create.
func checkCertificateRequest(r *api.IssueNodeCertificateRequest) error {
	if _, known := api.NodeSpec_Availability_name[int32(r.Availability)]; !known {
		return invalid("unknown availability %d", r.Availability)
	}
	block, _ := pem.Decode(r.CSR)
	if block == nil {
		return invalid("the certificate request is not in PEM format")
	}
	csr, err := x509.ParseCertificateRequest(block.Bytes)
	if err != nil {
		return invalid("decode the certificate request: %v", err)
	}
	if _, ok := csr.PublicKey.(*ecdsa.PublicKey); !ok {
		return invalid("the certificate request has a %v key: want ECDSA", csr.PublicKeyAlgorithm)
	}
	if err := csr.CheckSignature(); err != nil {
		return invalid("verify the certificate request: %v", err)
	}
	return nil
}

// invalid returns an error with codes.InvalidArgument.
func invalid(format string, args ...any) error {
	return status.Errorf(codes.InvalidArgument, format, args...)
}

// CheckHeartbeat returns an error for a heartbeat period that nodes could not keep. No period
// means SwarmKit's default.
func CheckHeartbeat(spec *api.ClusterSpec) error {
	period := spec.Dispatcher.HeartbeatPeriod
	if period == nil {
		return nil
	}
	if d, err := gogotypes.DurationFromProto(period); err != nil || d < dispatch.MinHeartbeat {
		return status.Errorf(codes.InvalidArgument, "the dispatcher's heartbeat period must be at least %v", dispatch.MinHeartbeat)
	}
	return nil
}
