// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"context"
	"net"
)

// Guest is a service that must outlive the daemon, and runs in the shim to save a process.
type Guest interface {
	// Serve serves a connection of Client.DialGuest or Client.DialPorts. It must read before it writes.
	Serve(*net.UnixConn)
	// Busy reports whether the shim must stay for the guest.
	Busy() bool
}

func serveGuest(cn *net.UnixConn, guest Guest) {
	if guest == nil {
		_ = reply(cn, response{}, errorf(KindUnsupported, "the shim has no guest"))
	} else if reply(cn, response{}, nil) == nil {
		guest.Serve(cn)
	}
}

// DialGuest connects to the shim's Guest. ctx bounds only the call itself.
func (c *Client) DialGuest(ctx context.Context) (*net.UnixConn, error) {
	return c.dialGuest(ctx, opGuest)
}

// DialPorts is DialGuest for the guest that forwards published ports.
func (c *Client) DialPorts(ctx context.Context) (*net.UnixConn, error) {
	return c.dialGuest(ctx, opPorts)
}

func (c *Client) dialGuest(ctx context.Context, op string) (*net.UnixConn, error) {
	cn, _, err := c.open(ctx, request{Op: op})
	if err != nil {
		return nil, err
	}
	return cn.UnixConn, nil
}
