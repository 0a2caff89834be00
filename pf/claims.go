// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"satld/internal/model/portclaims"
	"satld/traffic/redirect"
)

// mostClaims limits those in a node's label, which the cluster stores.
const mostClaims = 100

// readClaims returns the host's addresses and the claims on them. If these cannot be read, the last ones remain: that
// must not keep the anchors from being written.
func (r *Redirector) readClaims(ctx context.Context, addrs []netip.Addr) portclaims.Report {
	report, err := r.neighbours.find(ctx, r.main.mainRuleset, addrs)
	if err == nil {
		r.claimsErr = ""
		return report
	}
	if ctx.Err() == nil && err.Error() != r.claimsErr {
		r.log.Warn("cannot find the ports of other jails and redirects", "err", err)
		r.claimsErr = err.Error()
	}
	report = r.host.ports
	report.Addrs = addrs
	return report
}

// Yields reports whether another jail or redirect keeps a port on an address. It never waits.
func (r *Redirector) Yields(proto string, at netip.AddrPort) bool {
	return slices.ContainsFunc(r.reported.Load().ports.Claims, func(c portclaims.Claim) bool {
		return c.Covers(proto, at.Port()) && !c.Partial && slices.Contains(c.Addrs, at.Addr())
	})
}

// placed returns a copy of the pool for each destination of its rules. It divides a range where a claim begins or ends.
func (h hostConfig) placed(whole pool) (all []pool) {
	starts := []uint16{whole.first}
	for _, c := range h.ports.Claims {
		for _, edge := range []int{int(c.First), int(c.Last) + 1} {
			if c.Covers(whole.Proto, c.First) && edge > int(whole.first) && edge <= int(whole.last) {
				starts = append(starts, uint16(edge))
			}
		}
	}
	slices.Sort(starts)
	starts = slices.Compact(starts)
	for i, first := range starts {
		p := whole
		p.first = first
		if i+1 < len(starts) {
			p.last = starts[i+1] - 1
		}
		all = append(all, h.destinations(p)...)
	}
	return all
}

// destinations is placed for a pool whose ports all have the same claims.
//
// "(self)" is the host's current addresses (pf.conf(5)). Any other address may be that of a jail on a bridge whose
// packets pf sees. A "no rdr" rule cannot make the exceptions: on FreeBSD 14 it would also end the search for the
// neighbour's own redirect.
func (h hostConfig) destinations(p pool) (all []pool) {
	k := p.Key()
	share := h.ports.Share(k.Proto, p.first, k.HostIP)
	if k.AnyHost() && !share.Yields() {
		p.to = "(self)"
		return []pool{p}
	}
	for _, a := range slices.DeleteFunc(share.Ours, netip.Addr.IsLoopback) {
		p.to, p.except = a.String(), share.TheirClients(a)
		all = append(all, p)
	}
	return all
}

// clients returns the source that the pool's rules match, and declares the table that this needs.
func (p pool) clients(tables *strings.Builder) string {
	if len(p.except) == 0 {
		return "any"
	}
	list := strings.Join(texts(p.except), ", ")
	sum := sha256.Sum256([]byte(p.closedTable() + p.to + " " + p.published()))
	name := fmt.Sprintf("satl_o_%x", sum[:8])
	fmt.Fprintf(tables, "table <%s> const { %s }\n", name, list)
	return "! <" + name + ">"
}

// publicAddrs returns the addresses that clients can use: neither gateways nor loopback addresses.
func publicAddrs(addrs []netip.Addr, subnets []redirect.Subnet) []netip.Addr {
	view := redirect.HostView{Subnets: subnets}
	return slices.DeleteFunc(slices.Clone(addrs), func(a netip.Addr) bool { return a.IsLoopback() || view.InSubnets(a) })
}

// forCluster returns what users should know of a report: only public addresses, and first the claims on
// published ports. It has the others so that a deploy can warn.
func forCluster(report portclaims.Report, rules redirect.Rules) portclaims.Report {
	var published, others []portclaims.Claim
	for _, c := range report.Claims {
		c.Addrs = publicAddrs(c.Addrs, rules.Subnets)
		switch {
		case len(c.Addrs) == 0:
		case slices.ContainsFunc(rules.Pools, func(p redirect.Pool) bool { return c.Covers(p.Proto, p.Published) }):
			published = append(published, c)
		case c.Proto == "udp" && c.First >= redirect.FirstClientPort:
			// The sockets of DNS queries come and go.
		default:
			others = append(others, c)
		}
	}
	claims := append(published, others...)
	return portclaims.Report{Addrs: publicAddrs(report.Addrs, rules.Subnets), Inner: report.Inner, Claims: claims[:min(len(claims), mostClaims)]}
}
