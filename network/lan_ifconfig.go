// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"satld/internal/host/bsdsys"
	"satld/internal/host/finding"
	"satld/internal/host/hostaddr"
)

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
		advice, fix := l.bridgeAdvice(ctx, freeBridge(all, 0), parent)
		return unfitParent(n, "is no bridge: "+advice, fix)
	}
	if card, tag, isVLAN := vlanOf(n.Parent); isVLAN {
		bridge := freeBridge(all, tag) // bridge0 may yet be needed for the interface itself
		advice, fix := l.withLines(ctx, "put that VLAN into one, reboot, and use parent="+bridge, card, func(c rcConf) (string, error) {
			return c.vlanLines(bridge, card, tag)
		})
		return unfitParent(n, "is no bridge: "+advice, fix)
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
	advice, fix := l.bridgeAdvice(ctx, freeBridge(all, 0), all[i])
	return unfitParent(n, "does not exist on this node: "+advice, fix)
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
	advice, fix := l.bridgeAdvice(ctx, freeBridge(all, 0), all[uplink])
	return []finding.Finding{lanTopic.Note("only if jails need addresses on the LAN: "+advice, fix)}
}

func freeBridge(all []bsdsys.Interface, first int) string {
	for unit := first; ; unit++ {
		name := "bridge" + strconv.Itoa(unit)
		if _, taken := find(all, name); !taken {
			return name
		}
	}
}

// bridgeAdvice says how to put a card into a new bridge. fix is the command for that, or "".
func (l *ifconfigLinks) bridgeAdvice(ctx context.Context, bridge string, card bsdsys.Interface) (advice, fix string) {
	advice = fmt.Sprintf("put %s into a bridge in rc.conf, reboot, and use parent=%s", card.Name, bridge)
	if len(card.Inet) > 0 {
		advice += fmt.Sprintf(" (the host's addresses move to the bridge, so before the reboot, name %s instead of %s in pf.conf)", bridge, card.Name)
	}
	return l.withLines(ctx, advice, card.Name, func(c rcConf) (string, error) { return c.bridgeLines(bridge, card) })
}

// withLines returns advice about a card with its command, or else with the reason why no command is safe.
func (l *ifconfigLinks) withLines(ctx context.Context, advice, card string, lines func(rcConf) (string, error)) (_, fix string) {
	conf, err := readRCConf(ctx, l.run, os.DirFS("/"), card)
	if err == nil {
		fix, err = lines(conf)
	}
	if err != nil {
		return fmt.Sprintf("%s; edit rc.conf by hand, because %v", advice, err), ""
	}
	return advice, fix
}

// vlanOf splits a name such as em0.20.
func vlanOf(name string) (card string, tag int, ok bool) {
	card, suffix, _ := strings.Cut(name, ".")
	tag, err := strconv.Atoi(suffix)
	return card, tag, err == nil && 0 < tag && tag < 4095
}
