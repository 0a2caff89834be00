// SPDX-License-Identifier: BSD-2-Clause

package firewall

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"net/netip"
	"path"
	"slices"
	"strings"

	"satld/internal/host/bsdsys"
	"satld/internal/model/portclaims"
)

// deepestAnchor ends the search in anchors that evaluate each other.
const deepestAnchor = 8

// PFHost reads what the operator's redirects refer to.
type PFHost struct {
	Addrs       []netip.Addr
	Interfaces  func() ([]bsdsys.Interface, error)
	Table       func(anchor, name string) ([]string, error) // see bsdsys.Filter
	Anchors     func(parent string) ([]string, error)       // likewise
	Translation func(anchor string) (PF, error)
}

// redirect is a rule that decides where arriving packets go.
type redirect struct {
	pfRule
	in        string // its anchor
	early     bool   // pf reaches it before satld's anchor
	overrides bool   // no line keeps it from packets that satld has redirected
}

// Claims returns the ports on the host's addresses that rules outside satld's anchors redirect, given the translation
// and filter rules of the main ruleset.
func (h PFHost) Claims(translation, filter PF) (claims []portclaims.Claim, _ error) {
	var all []redirect
	place := redirect{early: true, overrides: true}
	for _, r := range translation {
		switch {
		case r.ours && r.action == "rdr-anchor":
			place.early = false
		case r.action == "no rdr" && r.tagged.value != "":
			place.overrides = false
		default:
			place.pfRule = r
			found, err := h.expand(place, 0)
			if err != nil {
				return nil, err
			}
			all = append(all, found...)
		}
	}
	for _, r := range filter {
		if r.redirects && r.direction != "out" {
			all = append(all, redirect{pfRule: r})
		}
	}
	for _, r := range all {
		c, err := h.claim(r)
		if err != nil {
			return nil, fmt.Errorf("rule %q: %w", r.text, err)
		}
		if len(c.Addrs) > 0 {
			claims = append(claims, c)
		}
	}
	return claims, nil
}

// expand returns the rule if it is a redirect, or the redirects in the anchors that it evaluates.
func (h PFHost) expand(r redirect, depth int) (all []redirect, err error) {
	switch {
	case r.action == "rdr", r.action == "binat", r.action == "no rdr" && r.early && r.in == "":
		return []redirect{r}, nil
	case r.action != "rdr-anchor" && r.action != "binat-anchor", r.ours, depth == deepestAnchor:
		return nil, nil
	}
	name := path.Join(r.in, r.anchor)
	if path.IsAbs(r.anchor) {
		name = r.anchor[1:]
	}
	names := []string{name}
	if parent, wild := strings.CutSuffix(name, "*"); wild {
		if names, err = h.Anchors(strings.TrimSuffix(parent, "/")); err != nil {
			return nil, err
		}
	}
	for _, name := range names {
		if strings.HasPrefix(name, "satl/") {
			continue
		}
		rules, err := h.Translation(name)
		if err != nil {
			return nil, err
		}
		for _, inner := range rules {
			if !strings.HasPrefix(inner.action, strings.TrimSuffix(r.action, "-anchor")) {
				continue // this line evaluates another kind of rules
			}
			inner.on = cmp.Or(inner.on, r.on)
			found, err := h.expand(redirect{inner, name, r.early, r.overrides}, depth+1)
			if err != nil {
				return nil, err
			}
			all = append(all, found...)
		}
	}
	return all, nil
}

// claim returns what a redirect has. It has no addresses if it is for other hosts.
func (h PFHost) claim(r redirect) (c portclaims.Claim, err error) {
	c = portclaims.Claim{By: fmt.Sprintf("the pf rule %q", r.text), Proto: r.proto, Last: math.MaxUint16}
	if r.in != "" {
		c.By += " in anchor " + r.in
	}
	for name, number := range protoNumbers {
		if r.proto == number {
			c.Proto = name
		}
	}
	clients, to := r.from, r.to
	if r.action == "binat" {
		clients, to = r.to, operand{value: r.target}
	}
	someClients := !clients.isAny() && !clients.negated
	somePackets := r.fromPorts != nil || r.tagged.value != "" && !r.tagged.negated
	c.Partial = someClients || somePackets
	_, notLiteral := netip.ParseAddr(to.value)
	switch {
	case r.on == operand{value: "lo0"}, r.ports == nil && r.hasPorts:
		return c, nil
	case r.ports != nil && !r.ports.negated:
		c.First, c.Last = uint16(r.ports.first), uint16(r.ports.last) //nolint:gosec // they are ports
	case r.early && r.action != "binat" && r.ports == nil, notLiteral == nil && r.ports == nil:
		// It has the whole address.
	case r.overrides:
		c.Partial = true
	default:
		return c, nil // a later rule for all other ports takes only what is left
	}
	if someClients && !somePackets && r.ports != nil && !r.ports.negated {
		c.Clients = literal(clients.value)
	}
	c.Addrs, err = h.matching(r.in, to)
	if err == nil && r.on.value != "" && (to.isAny() || to.negated || to.value == "(self)") {
		// Clients on an interface use its addresses.
		var onLink []netip.Addr
		onLink, err = h.matching(r.in, operand{"(" + r.on.value + ")", r.on.negated})
		c.Addrs = slices.DeleteFunc(c.Addrs, func(a netip.Addr) bool { return !slices.Contains(onLink, a) })
	}
	c.Addrs = slices.DeleteFunc(c.Addrs, func(a netip.Addr) bool { return r.family != "" && a.Is6() != (r.family == "inet6") })
	return c, err
}

// literal returns the address or subnet that a rule names, or an invalid prefix for anything else.
func literal(hosts string) netip.Prefix {
	if a, err := netip.ParseAddr(hosts); err == nil {
		return netip.PrefixFrom(a, a.BitLen())
	}
	prefix, _ := netip.ParsePrefix(hosts)
	return prefix.Masked()
}

func (o operand) isAny() bool { return o.value == "" || o == operand{value: "any"} }

// matching returns the host's addresses that match the destination of a rule.
func (h PFHost) matching(anchor string, to operand) (addrs []netip.Addr, err error) {
	entries := []string{to.value}
	switch {
	case to.isAny(), to.value == "(self)":
		entries = []string{"0.0.0.0/0", "::/0"}
	case strings.HasPrefix(to.value, "<"):
		entries, err = h.table(anchor, strings.Trim(to.value, "<>"))
	case strings.HasPrefix(to.value, "("):
		entries, err = h.addrsOf(to.value)
	}
	return slices.DeleteFunc(slices.Clone(h.Addrs), func(a netip.Addr) bool { return inTable(entries, a) == to.negated }), err
}

// table returns the entries of an anchor's table, or else of the main ruleset's.
func (h PFHost) table(anchor, name string) ([]string, error) {
	entries, err := h.Table(anchor, name)
	if errors.Is(err, fs.ErrNotExist) {
		entries, err = h.Table("", name)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return entries, err
}

// addrsOf returns the addresses of an interface or group in parentheses, such as (em0:0).
func (h PFHost) addrsOf(spec string) (entries []string, _ error) {
	spec, _, _ = strings.Cut(spec[1:], ")")
	name, modifier, _ := strings.Cut(spec, ":")
	if modifier == "peer" || modifier == "broadcast" {
		return nil, nil
	}
	all, err := h.Interfaces()
	for _, i := range all {
		if i.Name != name && !slices.Contains(i.Groups, name) {
			continue
		}
		for _, prefixes := range [][]netip.Prefix{i.Inet, i.Inet6} {
			if modifier == "0" { // without aliases
				prefixes = prefixes[:min(len(prefixes), 1)]
			}
			for _, p := range prefixes {
				entries = append(entries, p.Addr().String())
			}
		}
	}
	return entries, err
}

// inTable reports whether entries include an address. The most specific entry decides, and one with "!" is an exception.
func inTable(entries []string, a netip.Addr) (found bool) {
	best := -1
	for _, entry := range entries {
		hosts, exception := strings.CutPrefix(entry, "!")
		bits := a.BitLen()
		if p, err := netip.ParsePrefix(hosts); err == nil {
			bits = p.Bits()
		}
		if includes(hosts, a) == yes && bits > best {
			best, found = bits, !exception
		}
	}
	return found
}
