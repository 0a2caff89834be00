// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"satld/cluster/internal/rpc"
	"satld/test/testutil"
)

// caller is a caller at a manager's port, with or without a certificate.
type caller struct {
	t    *testing.T
	conn *grpc.ClientConn
}

func callerAt(t *testing.T, at *running, certificates ...tls.Certificate) caller {
	t.Helper()
	return caller{t, dialAs(t, at, certificates...)}
}

// accepted tries all services and returns those that did not refuse the caller,
// whatever they answered.
func (s caller) accepted() (accepted []string) {
	var mu sync.Mutex
	var calls sync.WaitGroup // some end only with their deadline
	for name, call := range map[string]func(context.Context) error{
		"control": func(ctx context.Context) error {
			_, err := api.NewControlClient(s.conn).ListServices(ctx, &api.ListServicesRequest{})
			return err
		},
		"heartbeat": func(ctx context.Context) error {
			_, err := api.NewDispatcherClient(s.conn).Heartbeat(ctx, &api.HeartbeatRequest{SessionID: "x"})
			return err
		},
		"session": func(ctx context.Context) error {
			session, err := api.NewDispatcherClient(s.conn).Session(ctx, &api.SessionRequest{})
			if err == nil {
				_, err = session.Recv()
			}
			return err
		},
		"health": func(ctx context.Context) error {
			_, err := api.NewHealthClient(s.conn).Check(ctx, &api.HealthCheckRequest{Service: "Raft"})
			return err
		},
		"directory": func(ctx context.Context) error { // answers when there is news
			ctx = metadata.NewOutgoingContext(ctx, metadata.Pairs(nameKey, rpc.CallGetChanges))
			return s.conn.Invoke(ctx, callMethod, &wrapperspb.BytesValue{Value: []byte(`{}`)}, new(wrapperspb.BytesValue))
		},
		"http": func(ctx context.Context) error {
			stream, err := s.conn.NewStream(ctx, bothWays, httpMethod)
			if err == nil {
				err = stream.RecvMsg(new(wrapperspb.BytesValue))
			}
			return err
		},
		"raft": func(ctx context.Context) error { // answers what raft asks, and it asks nothing
			stream, err := s.conn.NewStream(ctx, bothWays, raftMethod)
			if err == nil {
				err = stream.RecvMsg(new(wrapperspb.BytesValue))
			}
			return err
		},
	} {
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(s.t.Context(), testutil.Scaled(time.Second))
			defer cancel()
			if code := status.Code(call(ctx)); code != codes.PermissionDenied && code != codes.Unavailable {
				mu.Lock()
				defer mu.Unlock()
				accepted = append(accepted, name)
			}
		})
	}
	calls.Wait()
	slices.Sort(accepted)
	return accepted
}

// All services refuse callers without a certificate, and with one that is
// expired, of another cluster or of a removed node. A worker's certificate does
// not give access to raft.
func TestCallerAuthorization(t *testing.T) {
	t.Parallel()
	testutil.Slow(t, "waits for refused calls to time out")
	a, b := startNode(t, stateDir(t), newFake(), nil), startNode(t, stateDir(t), newFake(), nil)
	other := startNode(t, stateDir(t), newFake(), nil)
	join(t, b, a, api.NodeRoleWorker)
	pair := func(n *running) tls.Certificate {
		t.Helper()
		cert, key, err := n.m().id.Sec.KeyReader().Read()
		if err != nil {
			t.Fatal(err)
		}
		p, err := tls.X509KeyPair(cert, key)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	if accepted := callerAt(t, a, pair(a)).accepted(); len(accepted) != 7 {
		t.Fatalf("a manager is accepted by %v only: the test proves nothing", accepted)
	}
	for who, s := range map[string]caller{
		"no certificate":           callerAt(t, a),
		"another cluster":          callerAt(t, a, pair(other)),
		"an expired manager":       callerAt(t, a, issue(t, a, a.NodeID(), ca.ManagerRole, -time.Minute)),
		"a manager of another org": callerAt(t, a, issueFor(t, a, a.NodeID(), ca.ManagerRole, "another", time.Hour)),
	} {
		if accepted := s.accepted(); len(accepted) > 0 {
			t.Errorf("%s: accepted by %v", who, accepted)
		}
	}
	worker := pair(b)
	if accepted := callerAt(t, a, worker).accepted(); !slices.Equal(accepted, []string{"directory", "heartbeat", "session"}) {
		t.Errorf("a worker is accepted by %v", accepted)
	}
	id := b.NodeID()
	if err := b.Leave(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	if _, err := a.Control().RemoveNode(t.Context(), &api.RemoveNodeRequest{NodeID: id, Force: true}); err != nil {
		t.Fatal(err)
	}
	if accepted := callerAt(t, a, worker).accepted(); len(accepted) > 0 {
		t.Errorf("a removed node is accepted by %v", accepted)
	}
}

func issue(t testing.TB, n *running, id, role string, left time.Duration) tls.Certificate {
	t.Helper()
	return issueFor(t, n, id, role, n.ClusterID(), left)
}

// issueFor issues a certificate with the cluster's own key.
func issueFor(t testing.TB, n *running, id, role, org string, left time.Duration) tls.Certificate {
	t.Helper()
	root := clusterOf(n).RootCA
	authority, err := tls.X509KeyPair(root.CACert, root.CAKey)
	if err != nil {
		t.Fatal(err)
	}
	issuer, err := x509.ParseCertificate(authority.Certificate[0])
	if err != nil {
		t.Fatal(err)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()),
		Subject:      pkix.Name{CommonName: id, OrganizationalUnit: []string{role}, Organization: []string{org}},
		NotBefore:    time.Now().Add(-time.Hour), NotAfter: time.Now().Add(left),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
		DNSNames:    []string{id, role},
	}, issuer, &key.PublicKey, authority.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	p, err := tls.X509KeyPair(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: keyDER}))
	if err != nil {
		t.Fatal(err)
	}
	return p
}
