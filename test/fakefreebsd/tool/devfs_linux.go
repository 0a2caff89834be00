// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
)

// The rules of devfs(8) apply once, at the mount, and only to fd and hostDevices. A mount always
// shows the standard devices, such as null.

// hostDevices are empty files that stand for devices of the host, by their types.
var hostDevices = map[string]string{"mem": "mem", "pf": "", "bpf": "", "vtbd0": "disk"}

// showsDevice reports whether a ruleset leaves a name visible. Like the kernel, it follows one level of includes.
func (c *call) showsDevice(set int, name string) bool {
	visible := true
	var apply func(set, depth int)
	apply = func(set, depth int) {
		for _, number := range slices.Sorted(maps.Keys(c.w.Rulesets[set])) {
			action := actionOn(c.w.Rulesets[set][number], name)
			if len(action) == 0 {
				continue
			}
			switch action[0] {
			case "hide", "unhide":
				visible = action[0] == "unhide"
			case "include":
				if included, err := strconv.Atoi(action[1]); err == nil && depth > 0 {
					apply(included, depth-1)
				}
			}
		}
	}
	apply(set, 1)
	return visible
}

// actionOn returns the words of a rule after its condition, or nil if a name does not meet that.
func actionOn(rule, name string) []string {
	words := strings.Fields(rule)
	switch words[0] {
	case "type":
		if words[1] != hostDevices[name] {
			return nil
		}
		return words[2:]
	case "path":
		if matches, err := path.Match(words[1], name); err != nil || !matches {
			return nil
		}
		return words[2:]
	}
	return words
}

func showRulesets(c *call) error {
	for _, set := range slices.Sorted(maps.Keys(c.w.Rulesets)) {
		c.printf("%d\n", set)
	}
	return nil
}

// onRuleset returns a command that gets the number of the option -s.
func onRuleset(run func(c *call, set int) error) func(*call) error {
	return func(c *call) error {
		set, err := strconv.Atoi(c.arg["SET"])
		if err != nil {
			return err
		}
		return run(c, set)
	}
}

func showRules(c *call, set int) error {
	for _, number := range slices.Sorted(maps.Keys(c.w.Rulesets[set])) {
		c.printf("%d %s\n", number, c.w.Rulesets[set][number])
	}
	return nil
}

func addRule(c *call, set int) error {
	number, err := strconv.Atoi(c.arg["NUMBER"])
	if err != nil {
		return err
	}
	if _, exists := c.w.Rulesets[set][number]; exists {
		return refuse(1, "devfs rule: ioctl DEVFSIO_RADD: File exists")
	}
	if c.w.Rulesets[set] == nil {
		c.w.Rulesets[set] = make(map[int]string)
	}
	c.w.Rulesets[set][number] = strings.Join(c.rest, " ")
	return nil
}

func deleteRuleset(c *call, set int) error {
	delete(c.w.Rulesets, set)
	return nil
}

// createTunnel reserves the name of a tun or tap device until its jail is gone.
func createTunnel(c *call) error {
	for _, j := range c.w.Jails {
		if slices.Contains(j.Tunnels, c.arg["IF"]) {
			return refuse(1, "ifconfig: interface %s already exists", c.arg["IF"])
		}
	}
	for _, j := range c.w.Jails {
		if j.Name == c.arg["JAIL"] && !j.Dying {
			j.Tunnels = append(j.Tunnels, c.arg["IF"])
			return nil
		}
	}
	return refuse(1, "ifconfig: jail not found")
}
