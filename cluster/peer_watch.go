// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"errors"
	"net"
	"syscall"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/peers"
)

func (t *peerTraffic) newDetector() *peers.Detector {
	return &peers.Detector{
		Self: t.self, Log: t.log, Knock: knock,
		Nodes: func() ([]peers.Peer, <-chan struct{}) {
			page, changed := t.applied.Get()
			return page.Nodes, changed
		},
		Ping: func(ctx context.Context, p peers.Peer) (watches bool, err error) {
			err = t.conns.callNode(ctx, p.ID, p.Addr, callPing, struct{}{}, &watches)
			if status.Code(err) == codes.Unimplemented { // the answer of an older release
				return false, nil
			}
			return watches, err
		},
		Alert: func(ctx context.Context, to peers.Peer, suspect string) error {
			return t.conns.callNode(ctx, to.ID, to.Addr, callCheckNode, suspect, nil)
		},
	}
}

// knock reports whether a node's machine accepts or refuses a new connection.
func knock(ctx context.Context, p peers.Peer) bool {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", p.Addr)
	if err != nil {
		return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET)
	}
	conn.Close()
	return true
}

// ping reports whether this node watches others.
func (t *peerTraffic) ping(context.Context, string, struct{}) (any, error) {
	page, _ := t.applied.Get()
	return t.observer.Settings.Enabled && page.Nodes != nil, nil
}

// checkNode makes this node find out whether the machine of a node that the caller suspects is lost.
func (t *peerTraffic) checkNode(_ context.Context, _, nodeID string) (any, error) {
	t.detector.Check(nodeID)
	return nil, nil
}
