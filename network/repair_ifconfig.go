// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

func (l *ifconfigLinks) faults(ctx context.Context, nets []Network, wires map[string][]wire) (out []Fault, err error) {
	all, err := l.list(ctx)
	if err != nil {
		return nil, err
	}
	for _, n := range nets {
		bridge, found := find(all, n.Bridge)
		switch want := netip.PrefixFrom(n.Gateway, n.Subnet.Bits()); {
		case !found:
			out = append(out, bridgeFault(n, "was gone"))
		case !l.mark.owns(bridge):
			out = append(out, bridgeFault(n, "belonged to another owner")) // creating it reports the conflict
		default:
			if !slices.Contains(bridge.Inet, want) {
				out = append(out, bridgeFault(n, "had lost its address "+want.String()))
			}
			if len(bridgeCommands6(n, bridge)) > 0 {
				out = append(out, bridgeFault(n, "had wrong IPv6 settings"))
			}
			if !bridge.Up {
				out = append(out, bridgeFault(n, "was down"))
			}
		}
	}
	for jail, of := range wires {
		for _, w := range of {
			p := l.mark.pair(jail, w)
			outer, found := find(all, p.outer)
			if !found && l.attached(ctx, jail) {
				out = append(out, linkGone(p.outer, jail))
			}
			if !found || !l.mark.owns(outer) {
				continue
			}
			if bridge, _ := find(all, p.Bridge); !bridge.HasMember(p.outer) {
				out = append(out, linkFault(p.outer, jail, "was not in bridge "+p.Bridge))
			}
			if group := PortGroup(p.Bridge); !slices.Contains(outer.Groups, group) {
				out = append(out, linkFault(p.outer, jail, "was not in group "+group))
			}
			if !outer.Up {
				out = append(out, linkFault(p.outer, jail, "was down"))
			}
		}
	}
	return out, nil
}

// attached reports whether a jail exists and was given links: attach starts by
// bringing up its lo0.
func (l *ifconfigLinks) attached(ctx context.Context, jail string) bool {
	if lives, err := l.lives(ctx, jail); err == nil && !lives { // saves a process for each container that is starting
		return false
	}
	out, err := l.inJail(ctx, jail, "ifconfig", "lo0") // fails if the jail does not exist or is dying
	return err == nil && strings.Contains(out, "<UP,")
}

// join adds existing outer ends to their bridges again.
func (l *ifconfigLinks) join(ctx context.Context, jail string, wires []wire) error {
	all, err := l.list(ctx)
	if err != nil {
		return err
	}
	for _, w := range wires {
		p := l.mark.pair(jail, w)
		outer, found := find(all, p.outer)
		bridge, bridged := find(all, p.Bridge)
		if !found || !l.mark.owns(outer) {
			continue
		}
		if !bridged {
			return fmt.Errorf("find bridge %s: it does not exist", p.Bridge)
		}
		if err := l.change(ctx, p.joinChanges(bridge, outer)...); err != nil {
			return err
		}
	}
	return nil
}
