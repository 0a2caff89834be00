// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"container/list"
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/ca"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"satld/internal/util/pipe"
)

const (
	// handshakeTimeout bounds the TLS handshake of a connection.
	handshakeTimeout = 10 * time.Second
	// MaxAnonymous is how many connections without a certificate may be open at a time: far
	// more than the number of nodes that join at once.
	MaxAnonymous = 256
	// AnonymousMessage bounds a message on such a connection, in bytes. A request for a
	// certificate has about 1 KiB.
	AnonymousMessage = 64 << 10
	// anonymousStreams is how many requests such a connection may have open.
	anonymousStreams = 2
	// anonymousAge is how long such a connection may stay open. Joining takes less.
	anonymousAge = time.Minute
)

// connRouter accepts connections from other machines, completes the TLS handshake, and passes
// them on by the caller's certificate: to the server for managers, for workers, or for
// anonymous callers without one.
//
// Anonymous connections cannot use up the node's resources: if there are MaxAnonymous, the
// oldest is closed for a new one. A node that joins is finished long before its connection is
// the oldest.
type connRouter struct {
	outer     net.Listener
	creds     credentials.TransportCredentials
	managers  *pipe.Listener
	workers   *pipe.Listener
	anonymous *pipe.Listener

	mu      sync.Mutex
	tracked *list.List // of net.Conn without a certificate so far, oldest first; nil once closed
}

func newConnRouter(outer net.Listener, creds credentials.TransportCredentials) *connRouter {
	return &connRouter{outer: outer, creds: creds, managers: pipe.New(), workers: pipe.New(), anonymous: pipe.New(), tracked: list.New()}
}

// run accepts connections until the outer listener fails or is closed, and
// returns its error.
func (r *connRouter) run() error {
	for {
		c, err := r.outer.Accept()
		if err != nil {
			return err
		}
		if untrack := r.track(c); untrack != nil {
			go r.handshake(c, untrack)
		}
	}
}

// track counts a connection as anonymous until untrack is called. If the router is closed, it
// closes the connection and returns nil.
func (r *connRouter) track(c net.Conn) (untrack func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.tracked == nil {
		c.Close()
		return nil
	}
	if r.tracked.Len() >= MaxAnonymous {
		r.tracked.Remove(r.tracked.Front()).(net.Conn).Close()
	}
	e := r.tracked.PushBack(c)
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.tracked != nil {
			r.tracked.Remove(e) // no effect if it was closed for a newer one
		}
	}
}

// handshake completes the TLS handshake and passes the connection on.
func (r *connRouter) handshake(raw net.Conn, untrack func()) {
	err := raw.SetDeadline(time.Now().Add(handshakeTimeout))
	var c net.Conn
	var info credentials.AuthInfo
	if err == nil {
		c, info, err = r.creds.ServerHandshake(raw)
	}
	if err == nil {
		err = raw.SetDeadline(time.Time{})
	}
	if err != nil {
		untrack()
		raw.Close()
		return
	}
	to := r.anonymous
	if tls, ok := info.(credentials.TLSInfo); ok && len(tls.State.PeerCertificates) > 0 {
		untrack()
		untrack, to = func() {}, r.workers
		if slices.Contains(tls.State.PeerCertificates[0].Subject.OrganizationalUnit, ca.ManagerRole) {
			to = r.managers
		}
	}
	in := &routedConn{Conn: c, info: info, untrack: untrack}
	if to.Give(context.Background(), in) != nil {
		in.Close()
	}
}

// close closes the outer listener and the anonymous connections.
func (r *connRouter) close() {
	r.outer.Close()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.tracked == nil {
		return
	}
	for e := r.tracked.Front(); e != nil; e = e.Next() {
		e.Value.(net.Conn).Close()
	}
	r.tracked = nil
}

// refuseAnonymous answers requests that anonymous callers may not make, and those of nodes
// that try to join through a worker.
func refuseAnonymous(_ any, stream grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(stream)
	if strings.HasPrefix(method, "/docker.swarmkit.v1.CA/") || strings.HasPrefix(method, "/docker.swarmkit.v1.NodeCA/") {
		return status.Error(codes.FailedPrecondition, "the node at that address is a worker: give the address of a manager")
	}
	return status.Error(codes.PermissionDenied, "the caller has no certificate of this cluster")
}

// routedConn is a connection after its handshake.
type routedConn struct {
	net.Conn
	info    credentials.AuthInfo
	untrack func()
}

// Close implements net.Conn.
func (c *routedConn) Close() error {
	c.untrack()
	return c.Conn.Close()
}

// routedCreds are the credentials of a server whose connections come from a
// connRouter: the handshake is already done.
type routedCreds struct {
	credentials.TransportCredentials
}

// ServerHandshake implements credentials.TransportCredentials.
func (routedCreds) ServerHandshake(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	routed, ok := c.(*routedConn)
	if !ok {
		return nil, nil, errors.New("the connection did not pass through the router")
	}
	return routed, routed.info, nil
}
