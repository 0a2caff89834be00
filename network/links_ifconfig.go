// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/containerd/errdefs"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
	"satld/internal/host/finding"
	"satld/internal/host/hostaddr"
)

// ifconfigLinks implements links for FreeBSD. A container's namespace is its VNET jail, whose name is the
// container's ID. attach therefore requires the jail to exist, and returns no
// path.
type ifconfigLinks struct {
	*ifconfig
	*jailSockets
	lanFrames
	mark   mark
	maker  *interfaceMaker
	tables *tunnelTables
}

// maxToolTimeout is the time limit of a tool that exceeded shorter ones.
const maxToolTimeout = 4 * command.DefaultTimeout

func newIfconfigLinks(m mark, j *stateFile, run command.Runner, kernel bsdsys.Kernel, set framer) *ifconfigLinks {
	timeout := &command.AdaptiveTimeout{Min: command.DefaultTimeout, Max: maxToolTimeout}
	c := &ifconfig{run: timeout.Runner(run), kernel: kernel}
	return &ifconfigLinks{
		ifconfig: c, mark: m,
		jailSockets: &jailSockets{jails: kernel, spare: make(map[string]map[int][]int)},
		maker:       &interfaceMaker{ifconfig: c, mark: m, journal: j},
		tables:      &tunnelTables{ifconfig: c, mark: m, setFrame: set, last: make(map[string]map[string]netip.Addr), proxies: make(map[string]proxies)},
	}
}

// boot returns the kernel's boot ID or, before FreeBSD 13, the boot time, which
// changes when the clock is set.
func (l *ifconfigLinks) boot(ctx context.Context) (string, error) {
	out, err := l.run(ctx, command.New("sysctl", "-nx", "kern.boot_id"))
	if errors.Is(err, command.ErrUnknownOID) {
		out, err = l.run(ctx, command.New("sysctl", "-n", "kern.boottime"))
	}
	return strings.TrimSpace(out), err
}

// prepare removes unfinished interfaces of earlier daemons. It changes no
// settings of the host, which are the operator's; findings reports them.
func (l *ifconfigLinks) prepare(ctx context.Context) error { return l.maker.removeUnfinished(ctx, "") }

// findings checks forwarding, without which no packets pass between the bridges and the outside, and offload.
func (l *ifconfigLinks) findings(ctx context.Context, nets []Network, _ bool) (out []finding.Finding) {
	check := func(what, oid, variable string) {
		value, err := l.kernel.Number(ctx, oid)
		out = append(out, forwarding(what, oid, strconv.Itoa(value), err, "sysrc "+variable+"=YES && sysctl "+oid+"=1"))
	}
	if check("packets", "net.inet.ip.forwarding", "gateway_enable"); slices.ContainsFunc(nets, Network.routes6) {
		check("IPv6 packets", "net.inet6.ip6.forwarding", "ipv6_gateway_enable")
		if f := &out[1]; f.Fix != "" {
			f.Text += " (if a router advertises this host's default route, first see docs/reference/freebsd.md)"
		}
	}
	return append(out, l.checkOffload(ctx))
}

func (l *ifconfigLinks) used(ctx context.Context) ([]usedPrefix, error) {
	all, err := l.list(ctx)
	if err != nil {
		return nil, err
	}
	routes, err := l.run(ctx, command.New("netstat", "-rn"))
	if err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	// The routes may be those of a bridge of ours that has come or gone while netstat ran.
	later, err := l.list(ctx)
	if err != nil {
		return nil, err
	}
	later = slices.DeleteFunc(later, func(i bsdsys.Interface) bool { return !l.mark.owns(i) })
	return l.mark.usedBy(append(all, later...), parseNetstat(routes)), nil
}

func (l *ifconfigLinks) uplinkMTU(ctx context.Context) (int, error) {
	return l.kernel.RouteMTU(ctx, hostaddr.Outside)
}

func (l *ifconfigLinks) uplinks(ctx context.Context) ([]string, error) {
	all, err := l.list(ctx)
	return l.mark.uplinks(all), err
}

func (l *ifconfigLinks) owned(ctx context.Context) ([]ownedLink, error) {
	all, err := l.list(ctx)
	if err != nil {
		return nil, err
	}
	var out []ownedLink
	for _, i := range all {
		if kind, id, ok := l.mark.parse(i.Description); ok {
			out = append(out, ownedLink{Name: i.Name, Kind: kind, ID: id})
		}
	}
	return out, nil
}

func (l *ifconfigLinks) exists(ctx context.Context, name string) (exists, ours bool, err error) {
	i, found, err := l.look(ctx, name)
	return found, found && l.mark.owns(i), err
}

func (l *ifconfigLinks) ensureBridge(ctx context.Context, n Network) error {
	if err := l.maker.removeUnfinished(ctx, n.ID); err != nil {
		return err
	}
	bridge, found, err := l.look(ctx, n.Bridge)
	switch {
	case err != nil:
		return err
	case found && !l.mark.owns(bridge):
		return fmt.Errorf("interface %s exists and does not belong to this satld: %w", n.Bridge, errdefs.ErrConflict)
	case !found:
		err := l.maker.make(ctx, []string{"bridge"}, unfinished{For: n.ID, As: n.Bridge}, func(made string, _ int) []bsdsys.Change {
			return []bsdsys.Change{l.mark.marking(made, "n", n.ID, n.Bridge)}
		})
		if err != nil {
			return err
		}
	}
	if err := l.change(ctx, bridgeChange(n, bridge)); err != nil {
		return err
	}
	return l.runAll(ctx, append(bridgeCommands(n, bridge), bridgeCommands6(n, bridge)...))
}

func (l *ifconfigLinks) deleteLink(ctx context.Context, name string) error {
	exists, ours, err := l.exists(ctx, name)
	if err != nil || !exists || !ours {
		return err
	}
	return l.destroy(ctx, name)
}

// bridgeChange corrects a bridge; is describes it, and is empty for a new one. The bridge of an overlay network
// needs the hardware address that other nodes derive from its IP address, and an MTU that fits into the tunnel.
func bridgeChange(n Network, is bsdsys.Interface) bsdsys.Change {
	mtu := bsdsys.Setting{Op: bsdsys.SetMTU, MTU: n.mtu()}
	if mac := macOf(n.Gateway); n.VNI != 0 && (is.Ether != mac || is.MTU != n.mtu()) {
		return bsdsys.Set(n.Bridge, bsdsys.Setting{Op: bsdsys.SetEther, MAC: mac}, mtu)
	} else if n.mtu() != 0 && is.MTU != n.mtu() {
		return bsdsys.Set(n.Bridge, mtu)
	}
	return bsdsys.Set(n.Bridge)
}

// bridgeCommands returns the commands that correct a bridge's IPv4 address. One that is present is not set again:
// ifconfig would first remove it, and with it routes and neighbours.
func bridgeCommands(n Network, is bsdsys.Interface) (out [][]string) {
	if addr := netip.PrefixFrom(n.Gateway, n.Subnet.Bits()); !slices.Contains(is.Inet, addr) || !is.Up {
		out = append(out, []string{"ifconfig", n.Bridge, "inet", addr.String(), "up"})
	}
	return out
}

// bridgeCommands6 returns the commands that correct a bridge's IPv6 address. Unlike an IPv4
// address, a new one does not replace the one that this node had before.
func bridgeCommands6(n Network, is bsdsys.Interface) (out [][]string) {
	if !n.Subnet6.IsValid() {
		return nil
	}
	addr := netip.PrefixFrom(n.Gateway6, n.Subnet6.Bits())
	if !slices.Contains(is.Inet6, addr) || is.NoIPv6 {
		out = append(out, append([]string{"ifconfig"}, inet6Args(n.Bridge, addr)...))
	}
	for _, old := range is.Inet6 {
		if old.Addr() != n.Gateway6 && n.Subnet6.Contains(old.Addr()) {
			out = append(out, []string{"ifconfig", n.Bridge, "inet6", old.Addr().String(), "-alias"})
		}
	}
	return out
}

// inet6Args returns the arguments of ifconfig that switch IPv6 on for an interface and add an
// address. ifconfig applies the flags in their order, and the address last:
//
//   - no_dad makes addresses usable at once. The state file already rules out duplicates.
//   - -accept_rtadv keeps containers from offering themselves as routers.
//   - auto_linklocal is off for bridges by default, but without a link-local address the kernel
//     does not answer for other nodes' addresses (nd6_proxy_fill_sdl in sys/netinet6/nd6_nbr.c).
func inet6Args(name string, addr netip.Prefix) []string {
	return []string{name, "inet6", addr.String(), "alias", "no_dad", "-accept_rtadv", "auto_linklocal", "-ifdisabled"}
}
