// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// The fake only stores the rules of devfs(8). Its mounts always show the standard devices.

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
