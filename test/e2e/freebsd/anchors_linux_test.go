// SPDX-License-Identifier: BSD-2-Clause

package freebsd

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// redirectAnchor returns the name of this daemon's pf anchor for redirects and
// pools.
func (r *testHost) redirectAnchor() string { r.t.Helper(); return r.anchor("rdr") }

// anchor returns the name of the pf anchor that begins with satl/ and kind.
func (r *testHost) anchor(kind string) string {
	r.t.Helper()
	for _, a := range r.World().PF.AnchorNames() {
		if strings.HasPrefix(a, "satl/"+kind) {
			return a
		}
	}
	r.t.Fatalf("no anchor begins with satl/%s: %v", kind, r.World().PF.AnchorNames())
	return ""
}

// hasUnusedVirtualTable reports whether the table of a virtual pool has outlived its rule.
func (r *testHost) hasUnusedVirtualTable() bool {
	r.t.Helper()
	anchor := r.redirectAnchor()
	rules, err := r.Run("pfctl", "-a", anchor, "-P", "-s", "nat")
	if err != nil {
		r.t.Fatal(err)
	}
	for name := range r.World().PF.Anchors[anchor].Tables {
		if (strings.HasPrefix(name, "satl_va_") || strings.HasPrefix(name, "satl_ve_")) && !strings.Contains(rules, name) {
			return true
		}
	}
	return false
}

// pfState returns all rules and tables in satld's anchors, as pfctl prints
// them.
func (r *testHost) pfState() string {
	r.t.Helper()
	var b strings.Builder
	show := func(args ...string) {
		out, err := r.Run("pfctl", args...)
		if err != nil {
			r.t.Fatal(err)
		}
		b.WriteString(out)
	}
	anchors := r.World().PF.Anchors
	for _, a := range r.World().PF.AnchorNames() {
		if !strings.HasPrefix(a, "satl/") {
			continue
		}
		fmt.Fprintf(&b, "# %s\n", a)
		show("-a", a, "-P", "-s", "nat")
		show("-a", a, "-P", "-s", "rules")
		for _, t := range slices.Sorted(maps.Keys(anchors[a].Tables)) {
			fmt.Fprintf(&b, "<%s>\n", t)
			show("-a", a, "-t", t, "-T", "show")
		}
	}
	return b.String()
}

// pool returns the addresses in the table of a published port.
func (r *testHost) pool(table string) []string {
	r.t.Helper()
	addrs, ok := r.Table(r.redirectAnchor(), table)
	if !ok {
		r.t.Fatalf("table %s does not exist", table)
	}
	return addrs
}

// awaitPool waits until a table holds exactly addrs, in any order.
func (r *testHost) awaitPool(table string, addrs []string) {
	r.t.Helper()
	want := slices.Clone(addrs)
	sortAddrs(want)
	var have []string
	deadline := time.Now().Add(60 * time.Second)
	for {
		have, _ = r.Table(r.redirectAnchor(), table)
		if slices.Equal(have, want) {
			return
		}
		if time.Now().After(deadline) {
			r.t.Fatalf("table %s holds %v after 60s, want %v", table, have, want)
		}
		time.Sleep(20 * time.Millisecond)
	}
}
