// SPDX-License-Identifier: BSD-2-Clause

package firewall

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strings"

	"satld/internal/host/command"
	"satld/internal/model/hostdrops"
)

// Drops returns the forwarded IPv4 traffic of tasks that no rule can let pass. If a rule may accept some of it, even
// under a condition that this package does not know, the operator has probably chosen what passes.
//
// bridges returns Needs.Bridges. Most hosts have no rules that make this call necessary. With an error, the result has the
// drops of the tables that could be read.
func Drops(ctx context.Context, run command.Runner, bridges func() []string) ([]hostdrops.Drop, error) {
	tables, err := readTables(ctx, run)
	if len(tables) == 0 {
		return nil, err
	}
	h := forwardPaths{patterns: bridges(), bridged: filtersBridges()}
	all, listErr := net.Interfaces()
	links, linksErr := uplinks(h.patterns)
	if listErr != nil || linksErr != nil {
		return nil, errors.Join(err, listErr, linksErr)
	}
	for _, i := range all {
		if slices.ContainsFunc(h.patterns, named(i.Name)) {
			h.existing = append(h.existing, i.Name)
		}
	}
	h.uplinks = links
	return h.drops(tables), err
}

// filtersBridges reports whether packets within a bridge pass the hook forward too. That needs br_netfilter, which dockerd loads.
func filtersBridges() bool {
	value, err := os.ReadFile("/proc/sys/net/bridge/bridge-nf-call-iptables")
	return err == nil && strings.TrimSpace(string(value)) == "1"
}

// forwardPaths has the interfaces between which a host forwards the traffic of tasks.
type forwardPaths struct {
	patterns []string // Needs.Bridges
	existing []string // the bridges that match them now; a rule may name just one
	uplinks  []uplink
	bridged  bool // see filtersBridges
}

func (h forwardPaths) drops(tables []table) (all []hostdrops.Drop) {
	for _, t := range tables {
		chains := make(map[hook]string)
		drops := func(packets []packet) bool {
			chain, blocked := t.blocksEach(packets, h.uplinks)
			if blocked {
				chains[forward] = chain
			}
			return blocked
		}
		hasUplink := !slices.ContainsFunc(h.uplinks, func(l uplink) bool { return l.assumed })
		d := hostdrops.Drop{
			Published: hasUplink && drops(h.packets(func(b string) packet { return packet{out: b, redirected: true} })),
			Virtual:   drops(h.packets(func(b string) packet { return packet{in: b, out: b, redirected: true} })),
			Direct:    h.bridged && drops(h.packets(func(b string) packet { return packet{in: b, out: b} })),
		}
		if d.Published || d.Virtual || d.Direct {
			o := ownerOf(t)
			d.Firewall, d.Fix, d.Caveat = o.name, o.passBridges(h.patterns, chains), o.caveat
			all = append(all, d)
		}
	}
	return all
}

// packets returns a kind of packet for each bridge and protocol, with any addresses and ports.
func (h forwardPaths) packets(through func(bridge string) packet) (all []packet) {
	for _, b := range slices.Concat(h.patterns, h.existing) {
		for _, proto := range []string{"tcp", "udp", "sctp"} {
			p := through(sampleBridge(b))
			p.hook, p.family, p.proto, p.hopeful = forward, ipv4, proto, true
			all = append(all, p)
		}
	}
	return all
}

// blocksEach is like blocksAll for several packets, of which none may pass.
func (t table) blocksEach(packets []packet, links []uplink) (chain string, blocked bool) {
	for _, p := range packets {
		if chain, blocked = t.blocksAll(p, links); !blocked {
			break
		}
	}
	return chain, blocked
}
