// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"context"
	"net"
)

// Guest is a service that must outlive the daemon, and runs in the shim to save a process.
type Guest interface {
	// Serve serves a connection of Client.DialGuest. It must read before it writes.
	Serve(*net.UnixConn)
	// Busy reports whether the shim must stay for the guest.
	Busy() bool
}

func (s *server) serveGuest(cn *net.UnixConn) {
	if s.guest == nil {
		_ = reply(cn, response{}, errorf(KindUnsupported, "the shim has no guest"))
	} else if reply(cn, response{}, nil) == nil {
		s.guest.Serve(cn)
	}
}

// DialGuest connects to the shim's Guest. ctx bounds only the call itself.
func (c *Client) DialGuest(ctx context.Context) (*net.UnixConn, error) {
	cn, _, err := c.open(ctx, request{Op: opGuest})
	if err != nil {
		return nil, err
	}
	return cn.UnixConn, nil
}
