// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"satld/internal/host/firewall"
)

// anchorLines are the lines that the operator's pf.conf must have, in this order.
var anchorLines = []string{`nat-anchor "satl/*"`, `rdr-anchor "satl/*"`, `anchor "satl/*"`}

// advisedLines are those of the sample pf.conf. The two that are not anchorLines keep later translation rules from
// overriding ours on FreeBSD 15.
var advisedLines = slices.Insert(slices.Clone(anchorLines), 2, "no nat tagged "+tag, "no rdr tagged "+tag)

// missingAnchorLines returns the anchorLines that the main ruleset lacks, given the output
// of `pfctl -s nat` and `pfctl -s rules`.
func missingAnchorLines(nat, rules string) (missing []string) {
	for i, h := range anchorLines {
		text := nat
		if i == 2 {
			text = rules
		}
		found := false
		for line := range strings.Lines(text) {
			found = found || strings.HasPrefix(strings.TrimSpace(line), h)
		}
		if !found {
			missing = append(missing, h)
		}
	}
	return missing
}

// missingLinesError says that the main ruleset does not evaluate our anchors.
type missingLinesError struct{ missing []string }

func (e missingLinesError) Error() string {
	missing := strings.Join(e.missing, " and ")
	if len(e.missing) == len(anchorLines) {
		missing = "which are all"
	}
	return fmt.Sprintf("pf ignores satld's anchors, %s missing: add these lines to /etc/pf.conf unless it has them, translation before filter rules, and reload it (pfctl -f /etc/pf.conf): %s",
		missing, strings.Join(advisedLines, "; "))
}

// mainRuleset has the operator's rules.
type mainRuleset struct {
	listing             string // of the filter rules
	filter, translation firewall.PF
}

// mainRules returns the main ruleset, and a missingLinesError if it does not evaluate our anchors.
func (r *Redirector) mainRules(ctx context.Context) (main mainRuleset, _ error) {
	nat, err := r.pfctl(ctx, call{args: []string{"-s", "nat"}})
	if err != nil {
		return main, explainUnloaded(fmt.Errorf("list pf rules: %w", err))
	}
	rules, err := r.pfctl(ctx, call{args: []string{"-s", "rules"}})
	if err != nil {
		return main, fmt.Errorf("list pf rules: %w", err)
	}
	main = mainRuleset{rules, firewall.ParsePF(rules), firewall.ParsePF(nat)}
	if missing := missingAnchorLines(nat, rules); len(missing) > 0 {
		return main, missingLinesError{missing}
	}
	return main, nil
}

// unloaded reports whether the cause of err is that pf is not loaded.
func unloaded(err error) bool {
	return errors.Is(err, errNoDevice) || errors.Is(err, errNoNetlink) || errors.Is(err, fs.ErrNotExist)
}

// explainUnloaded adds advice to an error if its cause is that pf is not loaded.
func explainUnloaded(err error) error {
	if unloaded(err) {
		return fmt.Errorf("pf is not loaded, run: sysrc pf_enable=YES; service pf start: %w", err)
	}
	return err
}

// readHost returns the current hostConfig. It uses the main ruleset that was read last.
func (r *Redirector) readHost(ctx context.Context) (hostConfig, error) {
	uplinks, err := r.cfg.Uplinks(ctx)
	if err != nil {
		return hostConfig{}, fmt.Errorf("find uplink interfaces: %w", err)
	}
	uplinks = slices.DeleteFunc(slices.Clone(uplinks), func(name string) bool { return !plainName(name) })
	local, err := r.FiltersLocal(ctx)
	if err != nil {
		return hostConfig{}, err
	}
	addrs, err := r.cfg.Addrs()
	if err != nil {
		return hostConfig{}, fmt.Errorf("list addresses of the host: %w", err)
	}
	retags := len(r.main.filter.Retagging(tag)) > 0
	return hostConfig{group: r.cfg.Group, uplinks: uplinks, local: local, retags: retags, ports: r.readClaims(ctx, addrs)}, nil
}

// FiltersLocal reports whether pf redirects connections of the host to its own
// addresses: net.pf.filter_local is set (FreeBSD 13.3 and later) and the operator's rules
// do not skip lo0. Connections to 127.0.0.1 are never redirected.
func (r *Redirector) FiltersLocal(ctx context.Context) (bool, error) {
	on, err := r.kernel.Number(ctx, "net.pf.filter_local")
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("check whether pf filters local connections: %w", err)
	case on != 1:
		return false, nil
	}
	skipped, err := r.kernel.Skips(ctx, "lo0")
	if err != nil {
		return false, fmt.Errorf("list interfaces that pf skips: %w", err)
	}
	return !skipped, nil
}
