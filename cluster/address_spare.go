// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"net"
	"slices"
	"time"
)

// While the interface to the cluster has no address, the default route through another one seems to lead to the
// peers. So a node that has lost its address does not trust the routes alone to take a spare one.
const (
	// sparePatience is how long it waits for a peer to answer. After that, the peers may have moved too.
	sparePatience = 2 * time.Minute
	// spareTimeout bounds the wait for one peer.
	spareTimeout = time.Second
)

// isSpare reports whether a node with peers has had addr before, and has preferred another address.
func (r clusterRecord) isSpare(addr string) bool {
	return len(r.peerHosts()) > 0 && slices.Contains(r.Spare, ipOf(addr))
}

// startAddr is chooseAddr, except that it leaves the move to a spare address to watchAddress.
func (c Config) startAddr(ctx context.Context, r clusterRecord, listening net.Addr) (string, error) {
	addr, follows, err := c.chooseAddr(ctx, r, listening)
	if err == nil && follows && r.isSpare(addr) {
		addr, _, err = r.lastAddr(listening)
	}
	return addr, err
}

// mayLeadNowhere reports whether the best address is a spare one from which no peer accepts a connection.
// It assumes that the peers use this node's port.
func (m *membership) mayLeadNowhere(ctx context.Context, v addressView) bool {
	_, port, err := net.SplitHostPort(v.best)
	if err != nil || !v.record.isSpare(v.best) {
		return false
	}
	return !slices.ContainsFunc(v.record.peerHosts(), func(host string) bool {
		ctx, cancel := context.WithTimeout(ctx, spareTimeout)
		defer cancel()
		conn, err := m.cfg.Sockets.Dial(ctx, net.JoinHostPort(host, port))
		if err != nil {
			return false
		}
		defer conn.Close()
		return ipOf(conn.LocalAddr().String()) == ipOf(v.best) // the lost address may have just returned
	})
}
