// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"crypto/tls"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"satld/test/testutil"
)

// hostile is a worker with a valid certificate that sends arbitrary messages.
type hostile struct {
	id          string
	certificate tls.Certificate
}

// addHostileWorker adds a hostile worker to the cluster of the leader l.
func addHostileWorker(t testing.TB, l *running, id string) hostile {
	t.Helper()
	if err := l.Store().Update(func(tx store.Tx) error {
		return store.CreateNode(tx, &api.Node{ID: id, Spec: api.NodeSpec{Membership: api.NodeMembershipAccepted}})
	}); err != nil {
		t.Fatal(err)
	}
	return hostile{id, issue(t, l, id, ca.WorkerRole, time.Hour)}
}

// avoided keeps a service's tasks off the worker, which runs none.
func (h hostile) avoided(spec *api.ServiceSpec) *api.ServiceSpec {
	spec.Task.Placement = &api.Placement{Constraints: []string{"node.id!=" + h.id}}
	return spec
}

// dialAs connects to a manager's port with the given certificates, and accepts
// any certificate of the manager.
func dialAs(t testing.TB, at *running, certificates ...tls.Certificate) *grpc.ClientConn {
	t.Helper()
	creds := credentials.NewTLS(&tls.Config{InsecureSkipVerify: true, Certificates: certificates})
	conn, err := grpc.NewClient("passthrough:///"+at.AdvertiseAddr(), grpc.WithTransportCredentials(creds))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// description returns the description of a node that offers the generic
// resources.
func description(generic ...*api.GenericResource) *api.NodeDescription {
	d, _ := newFake().Describe(context.Background())
	d.Resources.Generic = generic
	return d
}

// session opens a session and returns its ID. SwarmKit answers once its
// dispatcher has stored all earlier updates. Now and then it misses that
// moment, and agents try again.
func session(t testing.TB, conn *grpc.ClientConn, r *api.SessionRequest) (id string, err error) {
	t.Helper()
	for begun := time.Now(); ; {
		id, err = trySession(t, conn, r)
		if code := status.Code(err); code != codes.DeadlineExceeded && code != codes.Unavailable || testutil.Expired(begun, 20*time.Second) {
			return id, err
		}
	}
}

func trySession(t testing.TB, conn *grpc.ClientConn, r *api.SessionRequest) (id string, err error) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel) // the session lasts as long as the test
	defer time.AfterFunc(testutil.Scaled(3*time.Second), cancel).Stop()
	stream, err := api.NewDispatcherClient(conn).Session(ctx, r)
	if err != nil {
		return "", err
	}
	m, err := stream.Recv()
	if ctx.Err() != nil {
		return "", status.FromContextError(context.DeadlineExceeded).Err()
	}
	if err != nil {
		return "", err
	}
	return m.SessionID, nil
}

// TestHostileWorker sends requests with which a single worker used to crash its
// managers, to the leader and through a follower.
func TestHostileWorker(t *testing.T) {
	t.Parallel()
	l, f := startNode(t, stateDir(t), newFake(), nil), startNode(t, stateDir(t), newFake(), nil)
	join(t, f, l, api.NodeRoleManager)
	w := addHostileWorker(t, l, "hostile")
	for name, at := range map[string]*running{"leader": l, "follower": f} {
		conn := dialAs(t, at, w.certificate)
		if _, err := api.NewResourceAllocatorClient(conn).AttachNetwork(t.Context(), &api.AttachNetworkRequest{}); status.Code(err) != codes.Unimplemented {
			t.Errorf("%s: attach a network: %v", name, err)
		}
		id, err := session(t, conn, &api.SessionRequest{Description: description()})
		if err != nil {
			t.Fatal(err)
		}
		_, err = api.NewDispatcherClient(conn).UpdateVolumeStatus(t.Context(), &api.UpdateVolumeStatusRequest{
			SessionID: id,
			Updates:   []*api.UpdateVolumeStatusRequest_VolumeStatusUpdate{{ID: "unknown", Unpublished: true}},
		})
		if status.Code(err) != codes.Unimplemented {
			t.Errorf("%s: a volume's status: %v", name, err)
		}
		if _, err := session(t, conn, &api.SessionRequest{SessionID: id, Description: description()}); err != nil {
			t.Errorf("%s: the dispatcher is gone: %v", name, err)
		}
	}
	awaitLive(t, l, create(t, f, w.avoided(replicas("web", 1))).ID, 1)
}

// TestRemovedNode checks that followers refuse removed nodes too.
func TestRemovedNode(t *testing.T) {
	t.Parallel()
	l, f := startNode(t, stateDir(t), newFake(), nil), startNode(t, stateDir(t), newFake(), nil)
	join(t, f, l, api.NodeRoleManager)
	removed := addHostileWorker(t, l, "removed")
	if _, err := l.Control().RemoveNode(t.Context(), &api.RemoveNodeRequest{NodeID: removed.id, Force: true}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), testutil.Scaled(3*time.Second))
	defer cancel()
	stream, err := api.NewLogBrokerClient(dialAs(t, f, removed.certificate)).ListenSubscriptions(ctx, &api.ListenSubscriptionsRequest{})
	if err == nil {
		_, err = stream.Recv()
	}
	if status.Code(err) != codes.PermissionDenied {
		t.Error(err)
	}
}

// TestHostileResources has a worker offer generic resources on which SwarmKit's
// scheduler panics when a task leaves the worker.
func TestHostileResources(t *testing.T) {
	t.Parallel()
	l := startNode(t, stateDir(t), newFake(), nil)
	w := addHostileWorker(t, l, "hostile")
	conn := dialAs(t, l, w.certificate)
	_, err := session(t, conn, &api.SessionRequest{Description: description(
		&api.GenericResource{},
		&api.GenericResource{Resource: &api.GenericResource_NamedResourceSpec{NamedResourceSpec: &api.NamedGenericResource{Value: "x"}}},
	)})
	if status.Code(err) == codes.InvalidArgument {
		return
	}
	t.Errorf("described: %v", err)
	// If the description is accepted, this makes the scheduler panic.
	everywhere := replicas("web", 0)
	everywhere.Mode = &api.ServiceSpec_Global{Global: &api.GlobalService{}}
	s := create(t, l, everywhere)
	eventually(t, 10*time.Second, "a task there", func() string {
		for _, x := range tasks(l, s.ID) {
			if x.NodeID == w.id && x.Status.State == api.TaskStateAssigned {
				return ""
			}
		}
		return "none"
	})
	if err := l.Store().Update(func(tx store.Tx) error {
		for _, x := range tasks(l, s.ID) {
			if err := store.DeleteTask(tx, x.ID); err != nil {
				return err
			}
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	awaitLive(t, l, create(t, l, w.avoided(replicas("more", 1))).ID, 1)
}

// What nodes of all releases send each other.
const (
	raftMethod   = "/satl.Peer/Raft"
	httpMethod   = "/satl.Peer/HTTP"
	callMethod   = "/satl.Peer/Call"
	nameKey      = "satl-call"
	appliedKey   = "satl-applied"
	panicMessage = "internal error of the manager: see its log"
)

var bothWays = &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}
