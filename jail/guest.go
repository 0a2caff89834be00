// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"errors"
	"net"

	"satld/jail/shim"
)

// DialGuest connects to the guest of the current shim; see shim.Guest.
func (m *Manager) DialGuest(ctx context.Context) (*net.UnixConn, error) {
	return m.shim.DialGuest(ctx)
}

// DialEarlierGuests connects to the guests of those earlier shims that run and have one. If some
// do not answer, it returns the others with the error.
func (m *Manager) DialEarlierGuests(ctx context.Context) (conns []*net.UnixConn, err error) {
	for g, e := range m.shim.earlier {
		if !m.shim.dir.Runs(g) {
			continue
		}
		if c, dialErr := e.DialGuest(ctx); dialErr == nil {
			conns = append(conns, c)
		} else if !shim.IsKind(dialErr, shim.KindUnsupported) {
			err = errors.Join(err, dialErr)
		}
	}
	return conns, err
}
