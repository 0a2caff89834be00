// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"satld/internal/host/bsdsys"
	"satld/internal/host/firewall"
	"satld/internal/model/reason"
	"satld/network"
	"satld/traffic/redirect"
)

// namedPorts is how many blocked ports a problem names.
const namedPorts = 5

// usualRanges are those that the pf.conf of docs/reference/freebsd.md has for tasks.
var usualRanges = []netip.Prefix{netip.MustParsePrefix("10.88.0.0/16"), network.FirstOverlays}

// blockSearch is one search for blocked ports. It has all that it reads, so it needs no lock: a range has
// thousands of ports, and the changes of all services would wait.
type blockSearch struct {
	contents
	main    mainCheck
	kernel  bsdsys.Filter
	skipped map[string]bool // the interfaces that it has asked about
}

// newBlockSearch returns a search in the rules that were written last; the caller holds the lock.
func (r *Redirector) newBlockSearch() blockSearch {
	return blockSearch{contents{r.written.rules, r.host}, r.main, r.kernel, make(map[string]bool)}
}

// blockedPorts returns the published ports that the main ruleset blocks, and the problem with its remedy. Probes do not notice
// that, because our anchor passes them. It reads the rules: a trial packet could not tell a closed port
// from one that is open to some hosts.
func (s blockSearch) blockedPorts(ctx context.Context) (ports []redirect.Key, problem string, _ error) {
	if s.main.problem != "" {
		return nil, s.main.problem, nil
	}
	if !strings.Contains(s.main.listing, "block") { // this spares most hosts the search
		return nil, "", nil
	}
	paths := newClientPaths(s.contents)
	var first firewall.PFBlock
	for i := range s.rules.Pools {
		if ctx.Err() != nil { // a change waits for the audit
			return nil, "", ctx.Err()
		}
		p := newPool(s.rules.Pools[i : i+1])
		if p.HostIP.IsLoopback() {
			continue
		}
		if p.Key().IPv6() && p.Key().AnyHost() {
			continue // ports are published over IPv6 unasked, and many hosts close all of it
		}
		block, found, err := s.blocker(ctx, paths.packets(p))
		if err == nil && !found {
			block, found, err = s.blockerOfAll(ctx, paths.redirected(p))
		}
		if err != nil {
			return nil, "", err
		}
		if !found {
			continue
		}
		if ports == nil {
			first = block
		}
		ports = append(ports, p.Key())
	}
	if ports == nil {
		return nil, "", nil
	}
	return ports, describeBlock(ports, first), nil
}

// blocker returns a rule that drops one of the packets.
func (s blockSearch) blocker(ctx context.Context, packets []firewall.PFPacket) (_ firewall.PFBlock, found bool, _ error) {
	for _, p := range packets {
		block, found := s.main.filter.Blocker(p)
		if !found {
			continue
		}
		skipped, err := s.skips(ctx, p.Interface)
		if err != nil {
			return block, false, err
		}
		if !skipped {
			return block, true, nil
		}
	}
	return firewall.PFBlock{}, false, nil
}

// skips reports whether pf leaves the packets on an interface alone.
func (s blockSearch) skips(ctx context.Context, name string) (bool, error) {
	if skipped, known := s.skipped[name]; known {
		return skipped, nil
	}
	skipped, err := s.kernel.Skips(ctx, name)
	if err != nil {
		return false, fmt.Errorf("list interfaces that pf skips: %w", err)
	}
	s.skipped[name] = skipped
	return skipped, nil
}

// blockerOfAll returns a rule that drops the last packet, if none of them passes.
func (s blockSearch) blockerOfAll(ctx context.Context, packets []firewall.PFPacket) (block firewall.PFBlock, found bool, err error) {
	for _, p := range packets {
		if block, found, err = s.blocker(ctx, []firewall.PFPacket{p}); !found {
			break
		}
	}
	return block, found, err
}

func describeBlock(ports []redirect.Key, block firewall.PFBlock) string {
	var first []string
	for _, k := range ports[:min(len(ports), namedPorts)] {
		first = append(first, k.String())
	}
	names := strings.Join(first, ", ")
	if len(ports) > namedPorts {
		names += fmt.Sprintf(" and %d more", len(ports)-namedPorts)
	}
	remedy := `add "pass out quick tagged satl" right after the line anchor "satl/*"`
	if block.Early {
		remedy = `move the line anchor "satl/*" before that rule`
	}
	return fmt.Sprintf(`%s%s with the rule "%s": in /etc/pf.conf, %s, and reload it`, reason.PortsBlocked, names, block.Rule, remedy)
}

// clientPaths knows where the clients of published ports meet the filter rules.
type clientPaths struct {
	contents
	public []netip.Addr   // the host's addresses outside our networks
	tasks  []netip.Prefix // see firewall.PFPacket
}

func newClientPaths(c contents) clientPaths {
	paths := clientPaths{contents: c, public: publicAddrs(c.host.ports.Addrs, c.rules.Subnets)}
	for _, s := range c.rules.Subnets {
		paths.tasks = append(paths.tasks, s.Prefix)
	}
	for _, usual := range usualRanges {
		if !slices.ContainsFunc(paths.public, usual.Contains) {
			paths.tasks = append(paths.tasks, usual)
		}
	}
	return paths
}

// packets returns the packets that must all pass for a pool to serve other hosts.
func (c clientPaths) packets(p pool) (all []firewall.PFPacket) {
	if p.forwarded() {
		return c.arriving(p)
	}
	for _, e := range p.Endpoints {
		for _, s := range c.rules.Subnets {
			if s.Internal || !s.Prefix.Contains(e.Addr()) || e.Port() != p.target {
				continue
			}
			packet := firewall.PFPacket{Out: true, Tag: tag, Interface: s.Bridge, Groups: []string{"all", "bridge", c.host.group}, Proto: p.Proto, Tasks: c.tasks, To: e}
			if s.Remote && !slices.Contains(c.rules.Local, e.Addr()) {
				packet.From = s.Gateway() // see natText
			}
			all = append(all, packet)
		}
	}
	return all
}

// redirected returns a client's packet as it arrives on each uplink. The operator may close some of these on purpose.
func (c clientPaths) redirected(p pool) (all []firewall.PFPacket) {
	if p.forwarded() || len(p.Endpoints) == 0 || c.host.retags {
		return nil
	}
	for _, uplink := range c.host.uplinks {
		all = append(all, firewall.PFPacket{Tag: tag, Interface: uplink, Proto: p.Proto, Tasks: c.tasks, To: p.Endpoints[0]})
	}
	return all
}

// arriving returns the packet for a port that the host serves itself. It returns none if clients have several ways to
// the host, of which the operator may close some on purpose.
func (c clientPaths) arriving(p pool) []firewall.PFPacket {
	addrs := slices.DeleteFunc(slices.Clone(c.public), func(a netip.Addr) bool { return a.Is6() != p.Key().IPv6() })
	if len(addrs) != 1 || len(c.host.uplinks) != 1 {
		return nil
	}
	return []firewall.PFPacket{{Interface: c.host.uplinks[0], Proto: p.Proto, Tasks: c.tasks, To: netip.AddrPortFrom(addrs[0], p.Published)}}
}
