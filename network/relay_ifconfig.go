// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
)

// relayKind marks the interfaces of a relay, whose ID is its address. See ownedLink.
const relayKind = "r"

// relayPair returns the names of the epair(4) that leads the frames for an address from its bridge to the host.
func (m mark) relayPair(addr netip.Addr) (port, end string) {
	id := hash(10, string(m), addr.String(), "relay")
	return "sr" + id, "sh" + id
}

// relay implements links with a pair for each address, whose end on the host has the jail's hardware address.
// The bridge sends the host's own frames there too, so a living jail gets another hardware address meanwhile.
//
// One promiscuous interface for all would not do: its packets keep M_PROMISC, for which a jail drops them.
func (l *ifconfigLinks) relay(ctx context.Context, overlays []relayed) error {
	owned, err := l.owned(ctx)
	if err != nil {
		return err
	}
	var errs []error
	var wanted []netip.Addr
	for _, n := range overlays {
		for _, a := range n.addrs {
			wanted, errs = append(wanted, a), append(errs, l.beginRelay(ctx, n, a))
		}
	}
	for _, o := range owned {
		a, _ := netip.ParseAddr(o.ID) // an invalid one is not wanted
		if port, _ := l.mark.relayPair(a); o.Kind != relayKind || o.Name != port || slices.Contains(wanted, a) {
			continue
		}
		var err error
		for _, n := range overlays {
			err = errors.Join(err, l.setEther(ctx, n, a, macOf(a)))
		}
		if err == nil { // else the pair is the reminder
			err = l.destroy(ctx, o.Name)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// beginRelay does what is missing of a relay. The bridge's static address comes last.
func (l *ifconfigLinks) beginRelay(ctx context.Context, n relayed, addr netip.Addr) error {
	port, end := l.mark.relayPair(addr)
	mac := macOf(addr)
	has, err := l.kernel.BridgeAddrs(ctx, n.Bridge)
	if err != nil || has[mac] == (bsdsys.BridgeAddr{Port: port, Static: true}) {
		return err
	}
	exists, _, err := l.exists(ctx, port)
	if err == nil && !exists {
		err = l.maker.make(ctx, []string{"epair"}, unfinished{For: port, As: port}, func(made string, _ int) []bsdsys.Change {
			return []bsdsys.Change{l.mark.marking(made+"a", relayKind, addr.String(), port), l.mark.marking(made+"b", relayKind, addr.String(), end)}
		})
	}
	if err == nil && n.Subnet6.IsValid() {
		_, err = l.run(ctx, command.New("ifconfig", end, "inet6", "-auto_linklocal", "-accept_rtadv", "-ifdisabled"))
	}
	if err != nil {
		return err
	}
	var found [3]bsdsys.Interface
	for i, name := range []string{n.Bridge, port, end} {
		if found[i], _, err = l.look(ctx, name); err != nil {
			return err
		}
	}
	bridge, member, own := found[0], found[1], found[2]
	changes := []bsdsys.Change{bsdsys.Set(end, bsdsys.Setting{Op: bsdsys.SetEther, MAC: mac}), portChange(n.Bridge, own, true)}
	if !bridge.HasMember(port) {
		changes = append(changes, offloadChanges(member)...)
	}
	if err := l.change(ctx, append(changes, plugChanges(bridge, member)...)...); err != nil {
		return err
	}
	if err := l.setEther(ctx, n, addr, "06"+mac[2:]); err != nil { // no other address begins like that
		return err
	}
	return l.change(ctx, bsdsys.Set(n.Bridge, bridgeAddrs(has, map[string]netip.Addr{mac: addr}, port)...))
}

// setEther changes the hardware address of the living jail that has an address, if there is one.
func (l *ifconfigLinks) setEther(ctx context.Context, n relayed, addr netip.Addr, mac string) error {
	for jail, a := range n.living {
		if a.Addr.Addr() != addr {
			continue
		}
		if _, err := l.inJail(ctx, jail, "ifconfig", l.mark.inner(jail, a.Interface), "ether", mac); err != nil && l.attached(ctx, jail) {
			return err
		}
		if !a.Addr6.IsValid() {
			return nil
		}
		// The jail announces the change only for IPv4. ndp(8) refuses if the host has no entry.
		if _, err := l.run(ctx, command.New("ndp", "-n", "-d", a.Addr6.Addr().String())); !command.Refused(err) {
			return err
		}
	}
	return nil
}
