// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strings"

	"satld/internal/command"
	"satld/internal/finding"
)

// Topic is that of the findings about pf.
const Topic finding.Topic = "pf"

const startPF = "sysrc pf_enable=YES && service pf start"

// Check returns what keeps pf from redirecting published ports and from routing the subnets. It uses Group, CheckOnly and
// Run of cfg, changes nothing, and needs root.
func Check(ctx context.Context, cfg Config, subnets []netip.Prefix) (out []finding.Finding) {
	r := &Redirector{cfg: cfg, run: cfg.Run}
	if r.run == nil {
		r.run = command.Run
	}
	r.kernel = cfg.kernel(r.run)
	unusable := Topic.Failure // New fails
	if cfg.CheckOnly {
		out, unusable = append(out, Topic.Warning("published ports are not redirected: pf rules are only checked (--redirect pf-check)", "")), Topic.Warning
	}
	edit, create := "${EDITOR:-vi} /etc/pf.conf && ", ""
	if _, err := os.Stat("/etc/pf.conf"); errors.Is(err, fs.ErrNotExist) {
		create = `printf '%s\n' '` + strings.Join(anchorLines, "' '") + "' pass > /etc/pf.conf && "
		edit = create
	}
	status, err := r.kernel.FilterStatus(ctx)
	switch {
	case unloaded(err):
		return append(out, Topic.Failure("pf is not loaded", create+startPF))
	case err != nil:
		return append(out, Topic.Unchecked(err))
	case !status.Enabled:
		out = append(out, Topic.Warning("pf is disabled: published ports are not redirected, and tasks cannot reach other hosts", create+startPF))
	}
	rules, err := r.mainRules(ctx)
	if errors.As(err, new(missingLinesError)) {
		out, err = append(out, unusable(err.Error(), edit+"pfctl -f /etc/pf.conf")), nil
	}
	if err == nil && len(subnets) > 0 && blocksTasks(rules, cfg.Group, subnets) {
		var skipped bool
		if skipped, err = r.kernel.Skips(ctx, cfg.Group); err == nil && !skipped {
			out = append(out, Topic.Warning("/etc/pf.conf blocks by default, and passes nothing from satld's bridges: tasks cannot reach other hosts",
				fmt.Sprintf("echo 'pass on %s' >> /etc/pf.conf && pfctl -f /etc/pf.conf", cfg.Group)))
		}
	}
	if err != nil {
		out = append(out, Topic.Unchecked(err))
	}
	if len(out) == 0 {
		out = append(out, Topic.OK("enabled, and its rules have satld's anchors"))
	}
	return out
}

// Warnings returns the results of Check that are warnings or worse.
func (r *Redirector) Warnings(ctx context.Context, _ []string) []string {
	return finding.Warnings(Check(ctx, r.cfg, nil)...)
}

// blocksTasks reports whether the output of `pfctl -s rules` blocks all incoming packets, and no rule that wins over that
// is meant for the tasks: one for all packets, for our interfaces, or for a source that may be in the subnets.
func blocksTasks(rules, group string, subnets []netip.Prefix) (blocked bool) {
	for line := range strings.Lines(rules) {
		words := strings.Fields(line)
		has := func(word string) bool { return slices.Contains(words, word) }
		after := func(word string) string {
			if i := slices.Index(words, word); i >= 0 && i+1 < len(words) {
				return words[i+1]
			}
			return ""
		}
		on, from := after("on"), after("from")
		source, err := netip.ParsePrefix(from)
		everything := has("all") && on == "" && !has("proto")
		ours := on == group || on == "bridge" || on == "!" || strings.HasPrefix(on, "satl") || on == "" && strings.HasPrefix(from, "<") ||
			err == nil && slices.ContainsFunc(subnets, source.Overlaps)
		switch {
		case has("out") || has("inet6"):
			continue
		case has("block") && everything:
			blocked = true
		case has("pass") && (everything || ours):
			blocked = false
		default:
			continue
		}
		if has("quick") {
			break
		}
	}
	return blocked
}
