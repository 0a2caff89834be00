// SPDX-License-Identifier: BSD-2-Clause

//go:build !linux

package probe

import (
	"context"
	"net"
	"net/netip"
	"time"
)

// dial opens a TCP connection. It sends no keep-alives: no connection lives long enough.
func dial(ctx context.Context, peer netip.AddrPort, deadline time.Time, _ bool) (net.Conn, error) {
	dialer := net.Dialer{KeepAlive: -1, Deadline: deadline}
	return dialer.DialContext(ctx, "tcp", peer.String())
}
