// SPDX-License-Identifier: BSD-2-Clause

package resolver

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strconv"

	"satld/internal/host/bsdsys"
	"satld/internal/host/jailhelper"
	"satld/traffic/dns"
)

// dialsInside is whether a container's own upstreams are asked from its network stack. Each query
// would need a process that enters the jail.
const dialsInside = false

func dialerBeside(*net.UDPConn) dns.DialFunc { return nil }

// canDivert is false, because a server of the host can listen on 0.0.0.0:53 beside the gateways.
func canDivert() bool { return false }

func divertGateways([]netip.Addr) (sockets, error) { return nil, errors.ErrUnsupported }

// openInside opens sockets in a jail, with a process that runs dnssockets.JailMain. That needs a child jail,
// which the container may create for just this time.
func openInside(ctx context.Context, c Container, self []string) (s sockets, err error) {
	jid, err := bsdsys.AllowChildren(c.ID, 1)
	if err != nil {
		return nil, err
	}
	s, err = jailhelper.Run(ctx, self, strconv.Itoa(jid))
	if _, resetErr := bsdsys.AllowChildren(c.ID, 0); resetErr != nil {
		s.close()
		return nil, errors.Join(err, resetErr)
	}
	return s, err
}
