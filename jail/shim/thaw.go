// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"context"
	"log/slog"
	"net"

	"satld/jail/internal/thaw"
)

// ThawIfAbandoned makes the shim take the steps if this process ends before it calls cancel. ctx bounds only the call itself.
func (c *Client) ThawIfAbandoned(ctx context.Context, id string, steps thaw.Steps) (cancel func(), err error) {
	cn, _, err := c.open(ctx, request{Op: opThaw, ID: id, Thaw: steps})
	if err != nil {
		return nil, err
	}
	return func() {
		_, _ = cn.Write([]byte{0}) // it fails only if the shim has ended
		cn.Close()
	}, nil
}

// thawIfAbandoned serves opThaw. The kernel closes the connection of a daemon that dies.
func thawIfAbandoned(cn *net.UnixConn, id string, steps thaw.Steps) {
	if reply(cn, response{}, nil) != nil {
		return
	}
	if n, _ := cn.Read(make([]byte, 1)); n > 0 {
		return
	}
	if err := steps.Run(); err != nil {
		slog.Error("cannot resume container that the daemon has left paused", "container", id, "err", err)
		return
	}
	slog.Info("resumed container that the daemon has left paused", "container", id)
}
