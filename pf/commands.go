// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"slices"
	"strings"

	"satld/internal/host/command"
	"satld/traffic/redirect"
)

// Messages of pfctl(8).
const (
	errNoDevice      command.Message = "/dev/pf"
	errNoNetlink     command.Message = "open netlink"
	errNoTransaction command.Message = "pfctl_rules"
	errBusy          command.Message = "busy"
	errInterfaceGone command.Message = "Device not configured"
)

// anchors has the names of a daemon's anchors.
type anchors struct{ nat, rdr string }

// call is a call of pfctl(8).
type call struct {
	args  []string
	stdin string
}

// anchor returns that of a loadCall.
func (c call) anchor() string { return c.args[1] }

// declaredTables returns the sorted names of the tables in the text of an anchor.
func declaredTables(text string) (names []string) {
	for line := range strings.Lines(text) {
		if rest, ok := strings.CutPrefix(line, "table <"); ok {
			name, _, _ := strings.Cut(rest, ">")
			names = append(names, strings.Clone(name))
		}
	}
	slices.Sort(names)
	return names
}

// contents is what the anchors hold, or should hold.
type contents struct {
	rules redirect.Rules
	host  hostConfig
}

// changes returns what changes the anchors from old (nil: unknown) to now. If the
// published ports, the networks or the host's configuration have changed, the text of an
// anchor differs, and it is loaded as a whole. Otherwise only the entries of tables are
// replaced.
func (a anchors) changes(old *contents, now contents) (loads []call, tables []table) {
	if old == nil || natText(old.rules, old.host) != natText(now.rules, now.host) {
		loads = append(loads, a.loadCall(a.nat, natText(now.rules, now.host)))
	}
	var was, is redirect.Rules
	if old != nil {
		was, is = withoutCommonPools(*old, now)
	}
	if old == nil || rdrText(was, old.host, rulesOnly) != rdrText(is, now.host, rulesOnly) {
		return append(loads, a.loadCall(a.rdr, rdrText(now.rules, now.host, withEndpoints))), nil
	}
	before := make(map[string][]string)
	for _, t := range tablesOf(was) {
		before[t.name] = t.entries
	}
	// A rule must never be on while its table is empty (see type pool), so the order
	// of the two calls for a pool matters.
	replace := func(order []table, empty bool) {
		if empty {
			slices.Reverse(order)
		}
		for _, t := range order {
			if !slices.Equal(before[t.name], t.entries) {
				tables = append(tables, t)
			}
		}
	}
	for _, p := range poolsOf(is) {
		replace(p.tables(), len(p.addrs) == 0)
	}
	for _, p := range is.Virtual.Pools {
		replace(virtualTables(p), len(p.Endpoints) == 0)
	}
	replace(kindTables(is.Virtual), false)
	return loads, tables
}

// withoutCommonPools keeps the cost of a change from growing with the number of services.
func withoutCommonPools(old, now contents) (a, b redirect.Rules) {
	a, b = old.rules, now.rules
	if !old.host.equal(now.host) || !slices.Equal(a.Subnets, b.Subnets) {
		return a, b // the rules of every pool depend on these
	}
	onlyA, onlyB := redirect.Differing(a, b)
	a.Virtual.Pools, b.Virtual.Pools = onlyA.Virtual.Pools, onlyB.Virtual.Pools
	if sameRanges(a.Pools, b.Pools) { // a part of a range would look like another range
		a.Pools, b.Pools = onlyA.Pools, onlyB.Pools
	}
	return a, b
}

func (a anchors) loadCall(anchor, text string) call {
	return call{args: []string{"-a", anchor, "-f", "-"}, stdin: text}
}

// checks returns the calls that check the syntax of now without loading it.
func (a anchors) checks(now contents) []call {
	return []call{
		{args: []string{"-a", a.nat, "-nf", "-"}, stdin: natText(now.rules, now.host)},
		{args: []string{"-a", a.rdr, "-nf", "-"}, stdin: rdrText(now.rules, now.host, withEndpoints)},
	}
}

// leftovers returns the tables in a listing that belong to no pool
// of the rules. pfctl keeps persistent tables of the previous text when it loads an
// anchor.
func leftovers(listing []string, now redirect.Rules) (names []string) {
	wanted := make(map[string]bool)
	for _, t := range tablesOf(now) {
		wanted[t.name] = true
	}
	for _, name := range listing {
		pool := strings.HasPrefix(name, "satl_p") || strings.HasPrefix(name, "satl_c") || strings.HasPrefix(name, "satl_v")
		if pool && !wanted[name] {
			names = append(names, name)
		}
	}
	return names
}
