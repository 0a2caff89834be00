// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"satld/internal/host/finding"
	"satld/internal/host/firewall"
	"satld/traffic/redirect"
)

// conflict is a line of pf.conf that defeats rules of our anchors.
type conflict struct {
	line, effect, remedy string
	breaks               bool // services fail; otherwise they only lack some protection or some clients
}

func (c conflict) finding() finding.Finding {
	return Topic.Warning(fmt.Sprintf("with the line '%s' of /etc/pf.conf, %s: %s, and reload the file", c.line, c.effect, c.remedy), "")
}

// describeConflicts returns the text for the status about the conflicts of one severity, or "". The lines
// come first, because a long text is cut.
func describeConflicts(all []conflict, breaks bool) string {
	var lines, effects []string
	for _, c := range all {
		if c.breaks == breaks {
			lines, effects = append(lines, "'"+c.line+"'"), append(effects, c.effect)
		}
	}
	if lines == nil {
		return ""
	}
	return strings.Join(lines, " and ") + ", so " + strings.Join(slices.Compact(effects), "; ")
}

// conflicts returns the lines of the main ruleset that defeat our rules for some networks.
func (r *Redirector) conflicts(ctx context.Context, main mainRuleset, subnets []redirect.Subnet, uplinks []string) ([]conflict, error) {
	all, err := r.skipConflicts(ctx, subnets, uplinks)
	if err != nil {
		return nil, fmt.Errorf("list interfaces that pf skips: %w", err)
	}
	add := func(lines []string, c conflict) {
		for _, c.line = range lines {
			if !slices.ContainsFunc(all, func(o conflict) bool { return o.line == c.line }) {
				all = append(all, c)
			}
		}
	}
	add(slices.Concat(main.translation, main.filter).Narrowed(),
		conflict{effect: "satld's rules apply to only some packets", remedy: "remove its conditions", breaks: true})
	add(main.filter.Retagging(tag), conflict{effect: "no block rule applies to published ports", remedy: `add "! tagged satl" to it`})
	const move = `move it below the line anchor "satl/*"`
	for _, s := range subnets {
		task := s.Gateway().Next()
		packet := firewall.PFPacket{Interface: s.Bridge, Groups: r.bridgeGroups(), From: task, To: netip.AddrPortFrom(task.Next(), 0)}
		add(main.filter.PassedEarly(packet), conflict{effect: "tasks can reach those of other networks", remedy: move})
		if s.Internal {
			packet.Out, packet.Tag = true, tag
			add(main.filter.PassedEarly(packet), conflict{effect: "tasks of internal networks can reach published ports", remedy: move})
		} else if task.Is4() {
			add(main.translation.Untranslated(task), conflict{effect: "tasks reach only hosts that have a route back to them", remedy: `move it below the line nat-anchor "satl/*"`})
		}
	}
	return all, nil
}

// bridgeGroups returns the interface groups of our bridges.
func (r *Redirector) bridgeGroups() []string { return []string{"all", "bridge", r.cfg.Group} }

// skipConflicts returns the lines "set skip" that hide packets from our rules.
func (r *Redirector) skipConflicts(ctx context.Context, subnets []redirect.Subnet, uplinks []string) (all []conflict, err error) {
	// pf marks a group and all its members, so the first name that it skips is the one in pf.conf.
	known := make(map[string]bool)
	firstSkipped := func(names ...string) string {
		for _, name := range names {
			if _, asked := known[name]; !asked && err == nil {
				known[name], err = r.kernel.Skips(ctx, name)
			}
			if known[name] {
				return name
			}
		}
		return ""
	}
	add := func(name string, c conflict) {
		c.line = "set skip on " + name
		if name != "" && !slices.ContainsFunc(all, func(o conflict) bool { return o.line == c.line }) {
			all = append(all, c)
		}
	}
	const nameOwn = "name only your own interfaces there"
	for _, s := range subnets {
		add(firstSkipped(append(r.bridgeGroups(), s.Bridge)...),
			conflict{effect: "service names and virtual IPs fail, and networks are not isolated", remedy: nameOwn, breaks: true})
	}
	add(firstSkipped("epair"), conflict{effect: "tasks can evade the isolation of networks", remedy: nameOwn})
	var skipped []string
	for _, name := range uplinks {
		if found := firstSkipped("all", strings.TrimRight(name, "0123456789"), name); found != "" {
			skipped = append(skipped, found)
		}
	}
	for _, name := range skipped {
		add(name, conflict{
			effect: "ports are not redirected there, and the tasks' connections are not translated",
			remedy: fmt.Sprintf(`replace it by "pass quick on %s" below the line anchor "satl/*"`, name), breaks: len(skipped) == len(uplinks),
		})
	}
	return all, err
}

// checkBans returns the block rules that do not protect published ports.
func checkBans(filter firewall.PF, own []netip.Addr) (out []finding.Finding) {
	for _, line := range filter.OverruledBans(own) {
		out = append(out, Topic.Note(fmt.Sprintf(`the line '%s' of /etc/pf.conf does not apply to published ports: for that, it needs "quick", and a place above the line anchor "satl/*"`, line), ""))
	}
	return out
}
