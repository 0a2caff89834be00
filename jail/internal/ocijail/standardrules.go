// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"satld/internal/host/bsdsys"
	"satld/internal/host/finding"
	"satld/jail/internal/oci"
)

// The standard ruleset belongs to the administrator, who can extend it, give its number to other
// rules, or not load it at all. The kernel mounts an empty ruleset without an error, and then shows
// every device. So satld reads it before each jail.

var (
	// neededDevices are those without which jails do not work. ocijail mounts fdescfs on fd.
	neededDevices = []string{"fd", "null", "zero", "random", "urandom"}
	// jailDevices are the patterns that FreeBSD shows to jails, apart from oldTerminals.
	jailDevices = slices.Concat(neededDevices, []string{"fd/*", "stdin", "stdout", "stderr", "ptmx", "pts", "pts/*", "crypto", "fuse", "zfs"})
	// oldTerminals matches the patterns for the terminals of pty(4).
	oldTerminals = regexp.MustCompile(`^[pt]ty[l-sL-S]\*$`)
	// hideHostRules hide the devices that give control of the host. A jail gets them only with --device.
	hideHostRules = []string{"type disk hide", "path mem hide", "path kmem hide", "path io hide", "path pf hide"}
)

// standardRules is what the standard ruleset does. Its zero value lets jails use that ruleset as it is.
type standardRules struct {
	rules  []string // without their numbers
	defect string   // why jails cannot use the rules, or ""
	extras []string // the rules that show more than FreeBSD's own
}

// changed reports whether every jail needs a ruleset of its own.
func (s standardRules) changed() bool { return s.defect != "" || len(s.extras) > 0 }

// forJail returns the rules that a jail's own ruleset begins with. They are a copy, because "include 4"
// would show all devices: that ruleset hides them with an include, and the kernel follows only one level.
func (s standardRules) forJail() []string {
	switch {
	case s.defect != "":
		rules := []string{"hide"}
		for _, pattern := range jailDevices {
			rules = append(rules, "path "+pattern+" unhide")
		}
		return rules
	case len(s.extras) > 0:
		return slices.Concat(s.rules, hideHostRules)
	}
	return slices.Clone(s.rules)
}

// readStandard reads the standard ruleset and those that it includes.
func (j *jailRulesets) readStandard(ctx context.Context) (standardRules, error) {
	rules, err := j.list(ctx, standardRuleset)
	if err != nil {
		return standardRules{}, err
	}
	var expanded []string
	for _, rule := range rules {
		number, includes := strings.CutPrefix(rule, "include ")
		if !includes {
			expanded = append(expanded, rule)
			continue
		}
		set, err := strconv.Atoi(number)
		if err != nil {
			return standardRules{}, fmt.Errorf("read the rule %q of devfs ruleset %d: %w", rule, standardRuleset, err)
		}
		included, err := j.list(ctx, ruleset(set))
		if err != nil {
			return standardRules{}, err
		}
		expanded = append(expanded, included...)
	}
	standard := judgeRules(expanded)
	standard.rules = rules
	return standard, nil
}

// list returns the rules of a ruleset without their numbers.
func (j *jailRulesets) list(ctx context.Context, set ruleset) (rules []string, err error) {
	out, err := j.rule(ctx, set, "show")
	if err != nil {
		return nil, fmt.Errorf("read devfs ruleset %d: %w", set, err)
	}
	for line := range strings.Lines(out) {
		_, unnumbered, _ := strings.Cut(strings.TrimSpace(line), " ")
		rules = append(rules, unnumbered)
	}
	return rules, nil
}

// devfsRule is what a rule means for the visibility of devices.
type devfsRule struct {
	pattern string // "*" if the rule has no path
	byType  bool   // it applies only to a type of devices, such as disks
	hides   bool
	shows   bool // it unhides, or includes a ruleset that may
}

// parseRule reads a rule as devfs(8) prints it: "[type TYPE]... [path PATTERN] ACTION...".
func parseRule(text string) devfsRule {
	rule := devfsRule{pattern: "*"}
	words := strings.Fields(text)
	for len(words) > 1 && words[0] == "type" {
		rule.byType, words = true, words[2:]
	}
	if len(words) > 1 && words[0] == "path" {
		rule.pattern, words = words[1], words[2:]
	}
	rule.hides = slices.Contains(words, "hide")
	rule.shows = slices.Contains(words, "unhide") || slices.Contains(words, "include")
	return rule
}

// judgeRules finds the defect and the extras of rules whose includes are expanded. The last matching
// rule decides about a device.
func judgeRules(expanded []string) standardRules {
	if len(expanded) == 0 {
		return standardRules{defect: "is empty"}
	}
	hidesAll := false
	shown := make(map[string]bool) // of neededDevices
	var extras []string
	for _, text := range expanded {
		rule := parseRule(text)
		if !rule.hides && !rule.shows {
			continue // it sets an owner or a mode
		}
		for _, name := range neededDevices {
			if matches, err := path.Match(rule.pattern, name); err == nil && matches && !rule.byType {
				shown[name] = rule.shows
			}
		}
		usual := slices.Contains(jailDevices, rule.pattern) || oldTerminals.MatchString(rule.pattern)
		switch {
		case rule.pattern == "*" && !rule.byType:
			hidesAll, extras = !rule.shows, nil
		case rule.shows && !usual:
			extras = append(extras, text)
		}
	}
	if !hidesAll {
		return standardRules{defect: "does not hide the host's devices"}
	}
	for _, name := range neededDevices {
		if !shown[name] {
			return standardRules{defect: "hides /dev/" + name}
		}
	}
	return standardRules{extras: extras}
}

const devfsTopic finding.Topic = "devfs"

// finding tells the administrator what jails get from the standard ruleset.
func (s standardRules) finding() finding.Finding {
	name := fmt.Sprintf("devfs ruleset %d", standardRuleset)
	switch {
	case s.defect != "":
		return devfsTopic.Warning(name+" "+s.defect+", so new jails get satld's own list of devices: "+
			"the rulesets 1 to 4 are FreeBSD's, so renumber any that /etc/devfs.rules defines, and load them again",
			"sysrc devfs_load_rulesets=YES && service devfs restart")
	case len(s.extras) > 0:
		return devfsTopic.Note(name+" shows more devices to all jails ("+strings.Join(s.extras, ", ")+
			"), but disks, mem, kmem, io and pf still need --device", "")
	}
	return devfsTopic.OK(name + " hides the host's devices from jails")
}

// CheckDevfs returns what the standard ruleset shows to jails. In a jail, which cannot read it, there is no finding.
func CheckDevfs(ctx context.Context) []finding.Finding {
	if inJail(ctx) {
		return nil
	}
	standard, err := (&jailRulesets{tool: runTool}).readStandard(ctx)
	if err != nil {
		return []finding.Finding{devfsTopic.Unchecked(err)}
	}
	return []finding.Finding{standard.finding()}
}

// inJail reports whether satld itself runs in a jail. If that is unknown, it returns false, which
// leads to more checks.
func inJail(ctx context.Context) bool {
	jailed, err := bsdsys.Host.Number(ctx, "security.jail.jailed")
	return err == nil && jailed != 0
}

// checkHidden returns an error if a jail that has not started yet sees the host's memory. That
// happens if the rules were being reloaded, or if satld runs in a jail and cannot read them.
// mounted is the view of the root that has the mounts.
func checkHidden(spec oci.Spec, mounted string) error {
	const mem = "/dev/mem"
	requested := slices.ContainsFunc(spec.Devices, func(d oci.Device) bool { return path.Clean(d.Host) == mem })
	if requested || replacesDev(spec) {
		return nil
	}
	inside, err := resolveIn(mounted, mem)
	if err == nil {
		_, err = os.Lstat(path.Join(mounted, inside))
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("check the devices of container %s: %w", spec.ID, err)
	}
	return fmt.Errorf("container %s would see the host's devices, because devfs ruleset %d does not hide them: "+
		"check /etc/devfs.rules of the host, and run service devfs restart there", spec.ID, standardRuleset)
}
