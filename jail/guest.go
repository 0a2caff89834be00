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
	return m.shim.dialEarlier(ctx, (*shim.Client).DialGuest)
}

func (l *shimLink) dialEarlier(ctx context.Context, dial func(*shim.Client, context.Context) (*net.UnixConn, error)) (conns []*net.UnixConn, err error) {
	for g, e := range l.earlier {
		if !l.dir.Runs(g) {
			continue
		}
		if c, dialErr := dial(e.Client, ctx); dialErr == nil {
			conns = append(conns, c)
		} else if !shim.IsKind(dialErr, shim.KindUnsupported) {
			err = errors.Join(err, dialErr)
		}
	}
	return conns, err
}

// DialPorts connects to the guests that forward published ports, in those shims that run and have one. If
// some do not answer, it returns the others with the error.
func (m *Manager) DialPorts(ctx context.Context) (current *net.UnixConn, earlier []*net.UnixConn, err error) {
	current, err = m.shim.DialPorts(ctx)
	if errors.Is(err, shim.ErrNoShim) || shim.IsKind(err, shim.KindUnsupported) {
		err = nil
	}
	earlier, earlierErr := m.shim.dialEarlier(ctx, (*shim.Client).DialPorts)
	return current, earlier, errors.Join(err, earlierErr)
}
