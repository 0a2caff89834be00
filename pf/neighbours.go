// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"satld/internal/host/bsdsys"
	"satld/internal/host/firewall"
	"satld/internal/model/portclaims"
	"satld/traffic/redirect"
)

const (
	// restFactor makes the search for listeners rest this many times as long as it has worked, up to longestRest.
	restFactor  = 50
	longestRest = time.Minute
)

// neighbours finds the ports that other jails and redirects have.
type neighbours struct {
	kernel     bsdsys.Filter
	stateDir   string
	listRules  func(ctx context.Context, anchor string) (string, error)
	listeners  func(context.Context, func(bsdsys.Jail) bool) ([]bsdsys.JailListener, error)
	jails      func(context.Context) ([]bsdsys.Jail, error)
	interfaces func(context.Context) ([]bsdsys.Interface, error)

	anchors   map[string]foreignAnchor // of the last search
	seen      map[bsdsys.JailListener]bool
	restUntil time.Time
}

// foreignAnchor has the translation rules of a version of another program's anchor.
type foreignAnchor struct {
	version string
	rules   firewall.PF
}

func (r *Redirector) newNeighbours() *neighbours {
	n := &neighbours{
		kernel: r.kernel, stateDir: r.cfg.StateDir, listeners: bsdsys.JailListeners,
		listRules: func(ctx context.Context, anchor string) (string, error) {
			return r.pfctl(ctx, call{args: []string{"-a", anchor, "-P", "-s", "nat"}})
		},
		jails:      func(context.Context) ([]bsdsys.Jail, error) { return nil, nil },
		interfaces: func(context.Context) ([]bsdsys.Interface, error) { return nil, nil },
	}
	if bsdsys.Host != nil {
		n.jails, n.interfaces = bsdsys.Host.Jails, bsdsys.Host.Interfaces
	}
	if resolved, err := filepath.EvalSymlinks(n.stateDir); err == nil { // as the kernel has the roots of jails
		n.stateDir = resolved
	}
	return n
}

// find returns the claims on the host's addresses.
func (n *neighbours) find(ctx context.Context, main mainRuleset, addrs []netip.Addr) (report portclaims.Report, _ error) {
	interfaces := sync.OnceValues(func() ([]bsdsys.Interface, error) { return n.interfaces(ctx) })
	redirects, redirectsErr := n.redirects(ctx, main, addrs, interfaces)
	if err := errors.Join(redirectsErr, n.watchListeners(ctx)); err != nil {
		return report, err
	}
	addrs = append(slices.Clip(addrs), n.loopbackAddrs()...)
	report = portclaims.Report{Addrs: addrs, Claims: append(n.jailClaims(addrs), redirects...)}
	if len(report.Claims) == 0 {
		return report, nil
	}
	all, err := interfaces()
	for _, i := range all {
		for _, p := range i.Inet {
			if i.Loopback && slices.Contains(addrs, p.Addr()) {
				report.Inner = append(report.Inner, p.Addr())
			}
		}
	}
	return report, err
}

// redirects returns the claims of the operator's rules. It lists an anchor only when that has changed.
func (n *neighbours) redirects(ctx context.Context, main mainRuleset, addrs []netip.Addr, interfaces func() ([]bsdsys.Interface, error)) ([]portclaims.Claim, error) {
	anchors := make(map[string]foreignAnchor)
	host := firewall.PFHost{
		Addrs: addrs, Interfaces: interfaces,
		Table:   func(anchor, name string) ([]string, error) { return n.kernel.Table(ctx, anchor, name) },
		Anchors: func(parent string) ([]string, error) { return n.kernel.Anchors(ctx, parent) },
		Translation: func(name string) (firewall.PF, error) {
			version, err := n.kernel.RulesVersion(ctx, name)
			if err != nil || version == "" {
				return nil, err
			}
			a := n.anchors[name]
			if a.version != version {
				listing, err := n.listRules(ctx, name)
				if err != nil {
					return nil, err
				}
				if after, err := n.kernel.RulesVersion(ctx, name); err != nil {
					return nil, err
				} else if after == version { // see readMain
					a = foreignAnchor{version, firewall.ParsePF(listing)}
				}
			}
			anchors[name] = a
			return a.rules, nil
		},
	}
	claims, err := host.Claims(main.translation, main.filter)
	if err != nil {
		return nil, fmt.Errorf("read the redirects of pf: %w", err)
	}
	n.anchors = anchors
	return claims, nil
}

// watchListeners renews seen.
func (n *neighbours) watchListeners(ctx context.Context) error {
	start := time.Now()
	if start.Before(n.restUntil) {
		return nil
	}
	foreign := func(j bsdsys.Jail) bool { return n.stateDir == "" || !strings.HasPrefix(j.Path, n.stateDir+"/") }
	current, err := n.listeners(ctx, foreign)
	if err != nil {
		return err
	}
	var jails []bsdsys.Jail
	if len(n.seen) > 0 {
		if jails, err = n.jails(ctx); err != nil {
			return err
		}
	}
	seen := make(map[bsdsys.JailListener]bool)
	for l := range n.seen {
		// While a jail's server restarts, its clients must not reach a task. A higher port may have been a client's.
		if slices.Contains(jails, l.Jail) && !l.At.Addr().IsUnspecified() && l.At.Port() < redirect.FirstClientPort {
			seen[l] = true
		}
	}
	for _, l := range current {
		seen[l] = true
	}
	n.seen, n.restUntil = seen, time.Now().Add(min(restFactor*time.Since(start), longestRest))
	return nil
}

// loopbackAddrs returns those of jails, such as 127.0.1.1. We redirect nothing there, but our rule that refuses a port
// on "(self)" would also refuse what the operator has redirected to such a jail.
func (n *neighbours) loopbackAddrs() (addrs []netip.Addr) {
	for l := range n.seen {
		if a := l.At.Addr(); a.Is4() && a.IsLoopback() && a != netip.AddrFrom4([4]byte{127, 0, 0, 1}) {
			addrs = append(addrs, a)
		}
	}
	slices.SortFunc(addrs, netip.Addr.Compare)
	return slices.Compact(addrs)
}

// jailClaims returns one claim for each port of a jail, in a fixed order.
func (n *neighbours) jailClaims(addrs []netip.Addr) (claims []portclaims.Claim) {
	type jailPort struct {
		jail, proto string
		port        uint16
	}
	bound := make(map[jailPort][]netip.Addr)
	for l := range n.seen {
		p := jailPort{l.Jail.Name, l.Proto, l.At.Port()}
		bound[p] = append(bound[p], l.At.Addr())
	}
	byPort := func(a, b jailPort) int {
		return cmp.Or(cmp.Compare(a.port, b.port), cmp.Compare(a.proto, b.proto), cmp.Compare(a.jail, b.jail))
	}
	for _, p := range slices.SortedFunc(maps.Keys(bound), byPort) {
		if theirs := (portclaims.Report{Addrs: addrs}).Share(p.proto, p.port, bound[p]...).Ours; len(theirs) > 0 {
			claims = append(claims, portclaims.Claim{By: "jail " + p.jail, Proto: p.proto, First: p.port, Last: p.port, Addrs: theirs})
		}
	}
	return claims
}
