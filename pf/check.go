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

	"satld/internal/host/command"
	"satld/internal/host/finding"
)

// Topic is that of the findings about pf.
const Topic finding.Topic = "pf"

const startPF = "sysrc pf_enable=YES && service pf start"

// Check returns what keeps pf from redirecting published ports and from routing the subnets. It changes nothing, and
// needs root.
func Check(ctx context.Context, cfg Config, subnets []netip.Prefix) (out []finding.Finding) {
	r := &Redirector{cfg: cfg, run: cfg.Run}
	if r.run == nil {
		r.run = command.Run
	}
	if r.kernel = cfg.kernel(r.run); r.kernel == nil {
		return append(out, Topic.Unchecked(errNoPF))
	}
	unusable := Topic.Failure // New fails
	if cfg.CheckOnly {
		out, unusable = append(out, Topic.Warning("published ports are not redirected: pf rules are only checked (--redirect pf-check)", "")), Topic.Warning
	}
	edit, create := "${EDITOR:-vi} /etc/pf.conf && ", ""
	if _, err := os.Stat("/etc/pf.conf"); errors.Is(err, fs.ErrNotExist) {
		create = `printf '%s\n' '` + strings.Join(advisedLines, "' '") + "' pass > /etc/pf.conf && "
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
	if err == nil && len(subnets) > 0 {
		var blocked bool
		if blocked, err = r.blocksProbes(ctx, rules.listing, subnets[0]); blocked {
			out = append(out, Topic.Warning(blockedProbes, ""))
		}
		out = append(out, r.checkTasks(ctx, rules.listing, subnets)...)
		out = append(out, r.checkConflicts(ctx, rules)...)
	}
	if err != nil {
		out = append(out, Topic.Unchecked(err))
	}
	if len(out) == 0 {
		out = append(out, Topic.OK("enabled, and its rules have satld's anchors"))
	}
	return out
}

// checkConflicts names the lines of pf.conf that defeat our rules, and those that ours defeat.
func (r *Redirector) checkConflicts(ctx context.Context, main mainRuleset) (out []finding.Finding) {
	var uplinks []string
	var uplinksErr error
	if r.cfg.Uplinks != nil {
		uplinks, uplinksErr = r.cfg.Uplinks(ctx)
	}
	conflicts, conflictsErr := r.conflicts(ctx, main, r.cfg.Networks, uplinks)
	own, addrsErr := HostAddrs()
	if err := errors.Join(uplinksErr, conflictsErr, addrsErr); err != nil {
		return []finding.Finding{Topic.Unchecked(err)}
	}
	for _, c := range conflicts {
		out = append(out, c.finding())
	}
	return append(out, checkBans(main.filter, own)...)
}

const blockedProbes = `pf blocks satld's probes, so healthy tasks fail: in /etc/pf.conf, move the line anchor "satl/*" before each "block quick" rule, and reload it`

// blocksProbes tries a probe. Our anchor passes it once it is loaded, so only an earlier quick rule can be at fault.
func (r *Redirector) blocksProbes(ctx context.Context, rules string, subnet netip.Prefix) (bool, error) {
	if earlier, _, _ := strings.Cut(rules, anchorLines[2]); !strings.Contains(earlier, " quick ") {
		return false, nil
	}
	blocked, err := r.kernel.BlocksHost(ctx, subnet)
	if errors.Is(err, errors.ErrUnsupported) {
		return false, nil
	} else if !blocked {
		return false, err
	}
	loaded, err := r.pfctl(ctx, call{args: []string{"-a", "satl", "-s", "Anchors"}})
	return strings.Contains(loaded, "satl/rdr"), err
}

// checkTasks tries a task's connection to another host. Without a container in the network, it can only read the rules.
func (r *Redirector) checkTasks(ctx context.Context, rules string, subnets []netip.Prefix) []finding.Finding {
	blocked, err := r.kernel.BlocksTasks(ctx, subnets[0])
	if errors.Is(err, errors.ErrUnsupported) {
		if !r.blocksTasks(ctx, rules, subnets) {
			return nil
		}
		var skipped bool
		skipped, err = r.kernel.Skips(ctx, r.cfg.Group)
		blocked = !skipped
	}
	switch {
	case err != nil:
		return []finding.Finding{Topic.Unchecked(err)}
	case blocked:
		return []finding.Finding{Topic.Warning("/etc/pf.conf blocks connections from satld's bridges: tasks cannot reach other hosts, and published ports may fail",
			fmt.Sprintf("echo 'pass on %s' >> /etc/pf.conf && pfctl -f /etc/pf.conf", r.cfg.Group))}
	}
	return nil
}

// blocksTasks reports whether the output of `pfctl -s rules` blocks all incoming packets, and no rule that wins over that
// is meant for the tasks: one for all packets, for our interfaces, or for a source in the subnets.
func (r *Redirector) blocksTasks(ctx context.Context, rules string, subnets []netip.Prefix) (blocked bool) {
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
		everything := has("all") && on == "" && !has("proto")
		ours := on == r.cfg.Group || on == "bridge" || on == "!" || strings.HasPrefix(on, "satl")
		switch {
		case has("out") || has("inet6"):
			continue
		case has("block") && everything:
			blocked = true
		case has("pass") && (everything || ours || on == "" && r.overlaps(ctx, from, subnets)):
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

// overlaps reports whether the source of a rule, a prefix or a table, has addresses of the subnets.
func (r *Redirector) overlaps(ctx context.Context, source string, subnets []netip.Prefix) bool {
	entries := []string{source}
	if name, ok := strings.CutPrefix(source, "<"); ok {
		var err error
		if entries, err = r.kernel.Table(ctx, "", strings.TrimSuffix(name, ">")); err != nil {
			return false // a missing table matches nothing
		}
	}
	return slices.ContainsFunc(entries, func(entry string) bool {
		p, err := netip.ParsePrefix(entry)
		return err == nil && slices.ContainsFunc(subnets, p.Overlaps)
	})
}
