// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"

	"satld/internal/host/bsdsys"
)

// answer implements links with proxy entries that have the bridge's hardware address.
func (l *ifconfigLinks) answer(ctx context.Context, n Network, addrs []netip.Addr) error {
	bridge, found, err := l.look(ctx, n.Bridge)
	if err != nil || !found { // Repair restores the bridge, and then its answers
		return err
	}
	want := make(map[netip.Addr]string, len(addrs))
	for _, a := range addrs {
		want[a] = bridge.Ether
	}
	return l.tables.syncProxies(ctx, n, bridge.Ether, func(p *proxies) { p.taken = want })
}

// peers implements pinner.
func (l *ifconfigLinks) peers(networkID string) map[netip.Addr]string {
	l.tables.proxying.Lock()
	defer l.tables.proxying.Unlock()
	peers := make(map[netip.Addr]string)
	maps.Copy(peers, l.tables.proxies[networkID].peers)
	return peers
}

// pin implements pinner.
func (l *ifconfigLinks) pin(bridge string, to Attachment, entries []neighbour) error {
	link, err := findInterface(bridge)
	if err != nil {
		return fmt.Errorf("find %s: %w", bridge, err)
	}
	frames, err := pinFrames(link.HardwareAddr, to, entries)
	if err == nil {
		err = sendFrames(link, frames...)
	}
	if err != nil {
		return fmt.Errorf("tell %s about its neighbours: %w", to.Addr.Addr(), err)
	}
	return nil
}

// vacate implements links. A dying jail keeps its interface for up to a minute, or longer.
func (l *ifconfigLinks) vacate(ctx context.Context, jail string, w wire, ended bool) (bool, error) {
	outer := l.mark.pair(jail, w).outer
	if !ended {
		if _, linked, err := l.exists(ctx, outer); err != nil || !linked { // it may be about to start
			return false, err
		}
		if lives, err := l.lives(ctx, jail); err != nil || lives {
			return false, err
		}
	}
	if err := l.change(ctx, bsdsys.Set(outer, bsdsys.Setting{Op: bsdsys.Down})); err != nil && !errors.Is(err, bsdsys.ErrNoInterface) {
		return false, err
	}
	return true, nil
}

// lives reports whether a jail exists and is not dying.
func (l *ifconfigLinks) lives(ctx context.Context, jail string) (bool, error) {
	j, found, err := bsdsys.FindJail(ctx, l.kernel, jail)
	return found && !j.Dying, err
}

func (l *ifconfigLinks) pinner() pinner { return l }
