// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"satld/internal/host/bsdsys"
	"satld/internal/host/finding"
	"satld/internal/host/hostaddr"
)

// portSettings are those of the interface that becomes a bridge's member. The bridge would otherwise switch these
// offloads off and on as jails come and go, and many cards drop their link for that.
const portSettings = "up -txcsum -txcsum6 -rxcsum -rxcsum6 -tso -lro"

func isBridge(i bsdsys.Interface) bool { return slices.Contains(i.Groups, "bridge") }

// checkParent implements lan. satld does not create the bridge, because the host's own address has to move to it.
func (l *ifconfigLinks) checkParent(ctx context.Context, n Network) error {
	parent, found, err := l.look(ctx, n.Parent)
	switch {
	case err != nil:
		return err
	case found && l.mark.owns(parent):
		return unfitParent(n, "is satld's own, and leads to no LAN", "")
	case found && isBridge(parent) && !parent.Up:
		return unfitParent(n, "is down", "ifconfig "+n.Parent+" up")
	case found && isBridge(parent):
		return nil
	}
	all, err := l.list(ctx)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(all, func(b bsdsys.Interface) bool { return b.HasMember(n.Parent) }); i >= 0 {
		return unfitParent(n, "is no bridge: use parent="+all[i].Name+", of which it is a member", "")
	}
	if found {
		return unfitParent(n, "is no bridge: "+bridgeAdvice(freeBridge(all, 0), parent), bridgeLines(freeBridge(all, 0), parent))
	}
	if card, tag, isVLAN := vlanOf(n.Parent); isVLAN {
		bridge := freeBridge(all, tag) // bridge0 may yet be needed for the interface itself
		return unfitParent(n, "is no bridge: put that VLAN into one, reboot, and use parent="+bridge, vlanLines(bridge, card, tag))
	}
	inSubnet := func(i bsdsys.Interface) bool {
		return !l.mark.owns(i) && slices.ContainsFunc(i.Inet, n.Subnet.Overlaps)
	}
	i := slices.IndexFunc(all, inSubnet)
	switch {
	case i < 0:
		return unfitParent(n, "does not exist on this node: create a bridge with the interface or VLAN of "+n.Subnet.String()+" as its member", "")
	case isBridge(all[i]):
		return unfitParent(n, "does not exist on this node, whose address in "+n.Subnet.String()+" is on "+all[i].Name, "")
	}
	bridge := freeBridge(all, 0)
	return unfitParent(n, "does not exist on this node: "+bridgeAdvice(bridge, all[i]), bridgeLines(bridge, all[i]))
}

// bridgeNote tells the administrator of a host without a bridge how to make one.
func (l *ifconfigLinks) bridgeNote(ctx context.Context) []finding.Finding {
	all, err := l.list(ctx)
	if err != nil {
		return []finding.Finding{lanTopic.Unchecked(err)}
	}
	hasBridge := slices.ContainsFunc(all, func(i bsdsys.Interface) bool { return isBridge(i) && !l.mark.owns(i) })
	own := hostaddr.Kernel{}.Source(ctx, hostaddr.Outside.String())
	uplink := slices.IndexFunc(all, func(i bsdsys.Interface) bool {
		return i.Ether != "" && slices.ContainsFunc(i.Inet, func(p netip.Prefix) bool { return p.Addr() == own })
	})
	if hasBridge || uplink < 0 {
		return nil
	}
	bridge := freeBridge(all, 0)
	return []finding.Finding{lanTopic.Note("only if jails need addresses on the LAN: "+bridgeAdvice(bridge, all[uplink]), bridgeLines(bridge, all[uplink]))}
}

func freeBridge(all []bsdsys.Interface, first int) string {
	for unit := first; ; unit++ {
		name := "bridge" + strconv.Itoa(unit)
		if _, taken := find(all, name); !taken {
			return name
		}
	}
}

func bridgeAdvice(bridge string, card bsdsys.Interface) string {
	advice := fmt.Sprintf("put %s into a bridge in rc.conf, reboot, and use parent=%s", card.Name, bridge)
	if len(card.Inet) == 0 {
		return advice
	}
	return advice + fmt.Sprintf(" (the host's addresses move to the bridge, so also move the aliases, DHCP and IPv6 settings of %s in rc.conf, "+
		"and name %s in pf.conf)", card.Name, bridge)
}

// bridgeLines returns the command that writes a bridge around an interface into rc.conf. The bridge takes the card's
// MAC address, which the router may know the host by.
func bridgeLines(bridge string, card bsdsys.Interface) string {
	settings := "addm " + card.Name + " up"
	if len(card.Inet) > 0 {
		settings = fmt.Sprintf("inet %s %s", card.Inet[0], settings)
	}
	return fmt.Sprintf("sysrc cloned_interfaces+=%s create_args_%[1]s='ether %s' ifconfig_%s='%s' ifconfig_%[1]s='%[5]s'",
		bridge, card.Ether, rcName(card.Name), portSettings, settings)
}

func vlanLines(bridge, card string, tag int) string {
	return fmt.Sprintf("sysrc vlans_%s+=%d ifconfig_%[1]s_%[2]d=up cloned_interfaces+=%s ifconfig_%[3]s='addm %s.%[2]d up'", rcName(card), tag, bridge, card)
}

// rcName returns an interface's name as it appears in the variables of rc.conf.
func rcName(name string) string { return strings.NewReplacer(".", "_", "-", "_").Replace(name) }

// vlanOf splits a name such as em0.20.
func vlanOf(name string) (card string, tag int, ok bool) {
	card, suffix, _ := strings.Cut(name, ".")
	tag, err := strconv.Atoi(suffix)
	return card, tag, err == nil && 0 < tag && tag < 4095
}
