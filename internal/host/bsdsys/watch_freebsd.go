// SPDX-License-Identifier: BSD-2-Clause

package bsdsys

import (
	"context"
	"os"

	"golang.org/x/net/route"
	"golang.org/x/sys/unix"
)

func (kernel) WatchLinks(ctx context.Context, lost func()) error {
	h, err := newSocket(unix.AF_ROUTE, unix.SOCK_RAW|unix.SOCK_NONBLOCK)
	if err != nil {
		return err
	}
	socket := os.NewFile(uintptr(h), "routing socket") //nolint:gosec // it is not negative
	defer socket.Close()
	defer context.AfterFunc(ctx, func() { socket.Close() })()
	up := make(map[int]bool) // by index. New interfaces are reported too, while they are still down.
	messages, err := dump(unix.AF_UNSPEC, route.RIBTypeInterface, 0)
	for raw := make([]byte, 2048); err == nil; {
		for _, m := range messages {
			switch m := m.(type) {
			case *route.InterfaceMessage:
				was := up[m.Index]
				if up[m.Index] = m.Flags&unix.IFF_UP != 0; was && !up[m.Index] {
					lost()
				}
			case *route.InterfaceAddrMessage:
				if m.Type == unix.RTM_DELADDR {
					lost()
				}
			}
		}
		messages, err = readLinkMessages(socket, raw)
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// readLinkMessages waits for a message, and parses it if WatchLinks needs it.
func readLinkMessages(socket *os.File, raw []byte) ([]route.Message, error) {
	n, err := socket.Read(raw)
	if err != nil || raw[3] != unix.RTM_IFINFO && raw[3] != unix.RTM_DELADDR {
		return nil, err
	}
	return parse(route.RIBTypeInterface, raw[:n])
}
