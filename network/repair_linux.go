// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
)

func (l *netlinkLinks) faults(_ context.Context, nets []Network, wires map[string][]wire) ([]Fault, error) {
	byName, err := l.linksOf(nets, wires)
	if err != nil {
		return nil, fmt.Errorf("list interfaces: %w", err)
	}
	out, err := l.bridgeFaults(nets, byName)
	if err != nil {
		return nil, err
	}
	for id, of := range wires {
		for _, w := range of {
			if w.LAN {
				gone, err := l.macvlanFaults(id, w)
				if err != nil {
					return nil, err
				}
				out = append(out, gone...)
				continue
			}
			name := l.mark.veth(id, w.Interface)
			link := byName[name]
			if link == nil && isNetns(l.netns(id)) {
				out = append(out, linkGone(name, id))
			}
			if link == nil || !l.ours(link) {
				continue
			}
			a := link.Attrs()
			if bridge := byName[w.Bridge]; bridge == nil || a.MasterIndex != bridge.Attrs().Index {
				out = append(out, linkFault(a.Name, id, "was not in bridge "+w.Bridge))
			}
			if a.Flags&net.FlagUp == 0 {
				out = append(out, linkFault(a.Name, id, "was down"))
			}
		}
	}
	return out, nil
}

// linksOf returns at least the links that faults looks at, by name. For one container it does not
// list all: during a burst of starts, many are checked again.
func (l *netlinkLinks) linksOf(nets []Network, wires map[string][]wire) (map[string]netlink.Link, error) {
	byName := make(map[string]netlink.Link)
	if len(nets) > 0 || len(wires) > 1 {
		all, err := retried(func() ([]netlink.Link, error) { return l.host.LinkList() })
		for _, link := range all {
			byName[link.Attrs().Name] = link
		}
		return byName, err
	}
	for id, of := range wires {
		for _, w := range of {
			for _, name := range []string{l.mark.veth(id, w.Interface), w.Bridge} {
				if link, err := l.host.LinkByName(name); err == nil {
					byName[name] = link
				} else if !notFound(err) {
					return nil, err
				}
			}
		}
	}
	return byName, nil
}

func (l *netlinkLinks) bridgeFaults(nets []Network, byName map[string]netlink.Link) (out []Fault, err error) {
	if len(nets) == 0 {
		return nil, nil
	}
	addrs, err := retried(func() ([]netlink.Addr, error) { return l.host.AddrList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return nil, fmt.Errorf("list addresses: %w", err)
	}
	for _, n := range nets {
		link := byName[n.Bridge]
		if link == nil {
			out = append(out, bridgeFault(n, "was gone"))
			continue
		}
		if !l.ours(link) {
			out = append(out, bridgeFault(n, "belonged to another owner")) // creating it reports the conflict
			continue
		}
		wanted := []netip.Prefix{netip.PrefixFrom(n.Gateway, n.Subnet.Bits())}
		if n.Subnet6.IsValid() {
			wanted = append(wanted, netip.PrefixFrom(n.Gateway6, n.Subnet6.Bits()))
		}
		for _, want := range wanted {
			has := slices.ContainsFunc(addrs, func(a netlink.Addr) bool {
				p, ok := prefixOf(a.IPNet)
				return ok && p == want && a.LinkIndex == link.Attrs().Index
			})
			if !has {
				out = append(out, bridgeFault(n, "had lost its address "+want.String()))
			}
		}
		if link.Attrs().Flags&net.FlagUp == 0 {
			out = append(out, bridgeFault(n, "was down"))
		}
	}
	return out, nil
}

// join adds existing outer ends to their bridges again.
func (l *netlinkLinks) join(_ context.Context, containerID string, wires []wire) error {
	for _, w := range wires {
		name := l.mark.veth(containerID, w.Interface)
		outer, err := l.host.LinkByName(name)
		if notFound(err) {
			continue
		}
		if err != nil {
			return fmt.Errorf("find %s: %w", name, err)
		}
		bridge, err := l.host.LinkByName(w.Bridge)
		if err != nil {
			return fmt.Errorf("find bridge %s: %w", w.Bridge, err)
		}
		if err := l.plug(outer, bridge); err != nil {
			return err
		}
		if err := errors.Join(syncLink(name), syncLink(w.Bridge)); err != nil {
			return err
		}
	}
	return nil
}

// plug adds the outer end of a pair to its bridge and brings it up.
func (l *netlinkLinks) plug(outer, bridge netlink.Link) error {
	if outer.Attrs().MasterIndex != bridge.Attrs().Index {
		if err := l.host.LinkSetMaster(outer, bridge); err != nil {
			return fmt.Errorf("add %s to bridge %s: %w", outer.Attrs().Name, bridge.Attrs().Name, err)
		}
	}
	if err := l.host.LinkSetUp(outer); err != nil {
		return fmt.Errorf("bring up %s: %w", outer.Attrs().Name, err)
	}
	return l.hairpin(outer)
}
