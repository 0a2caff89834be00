// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"

	"satld/test/fakefreebsd/pfconf"
	"satld/test/fakefreebsd/world"
)

func pfLoad(c *call) error {
	if err := c.w.PF.Load(c.arg["ANCHOR"], c.Stdin); err != nil {
		return fmt.Errorf("%w\npfctl: Syntax error in config file: pf rules not loaded", err)
	}
	return nil
}

func pfFlush(c *call) error {
	delete(c.w.PF.Anchors, c.arg["ANCHOR"])
	return nil
}

// pfRules lists the rules of an anchor or of the main ruleset.
func pfRules(c *call) error {
	anchor, kind := c.arg["ANCHOR"], c.arg["KIND"]
	if kind != "nat" && kind != "rules" {
		return fmt.Errorf("Unknown show modifier '%s'", kind) //nolint:staticcheck // pfctl's message
	}
	if c.w.PF.Anchors[anchor] == nil {
		if c.w.Knobs.Release >= 15 {
			return errors.New("Anchor does not exist.") //nolint:staticcheck // pfctl's message
		}
		fmt.Fprintln(os.Stderr, "pfctl: DIOCGETRULES: Invalid argument")
		return nil
	}
	for _, r := range c.w.PF.Rules(anchor).Rules {
		if r.Translation() == (kind == "nat") {
			c.printf("%s\n", r.Text)
		}
	}
	return nil
}

func pfInfo(c *call) error {
	c.printf("Status: Enabled for 0 days 01:00:00           Debug: Urgent\n")
	return nil
}

func pfInterfaces(c *call) error {
	skipped := c.w.PF.Rules("").Skip
	for _, l := range c.w.Links {
		skip := ""
		if slices.Contains(skipped, l.Name) {
			skip = " (skip)"
		}
		c.printf("%s%s\n", l.Name, skip)
	}
	return nil
}

func pfTables(c *call) error {
	if a := c.w.PF.Anchors[c.arg["ANCHOR"]]; a != nil {
		for _, name := range slices.Sorted(maps.Keys(a.Tables)) {
			c.printf("%s\n", name)
		}
	}
	return nil
}

// table returns the table that the command is about.
func (c *call) table() (*world.Table, error) {
	if a := c.w.PF.Anchors[c.arg["ANCHOR"]]; a != nil && a.Tables[c.arg["TABLE"]] != nil {
		return a.Tables[c.arg["TABLE"]], nil
	}
	return nil, errors.New("Table does not exist.") //nolint:staticcheck // pfctl's message
}

func pfTable(c *call) error {
	t, err := c.table()
	if err != nil {
		return err
	}
	for _, a := range t.Addrs {
		if a[0] != '!' {
			a = " " + a
		}
		c.printf("  %s\n", a)
	}
	return nil
}

func pfKillTable(c *call) error {
	if _, err := c.table(); err != nil {
		return err
	}
	a := c.w.PF.Anchors[c.arg["ANCHOR"]]
	delete(a.Tables, c.arg["TABLE"])
	if len(a.Tables) == 0 && a.Text == "" {
		return pfFlush(c)
	}
	return nil
}

// pfReplace sets the addresses of a table, which is created if necessary.
func pfReplace(c *call) error {
	for _, addr := range c.rest {
		if _, err := pfconf.ParseAddr(addr); err != nil {
			return err
		}
	}
	anchor, name := c.arg["ANCHOR"], c.arg["TABLE"]
	if len(name) > 31 {
		return errors.New("usage: pfctl [-AdeghMmNnOPqRrSvz]")
	}
	t, err := c.table()
	if err != nil {
		if c.w.PF.Anchors[anchor] == nil {
			c.w.PF.Anchors[anchor] = &world.Anchor{Tables: make(map[string]*world.Table)}
		}
		t = &world.Table{Persist: true}
		c.w.PF.Anchors[anchor].Tables[name] = t
	}
	t.Set(c.rest)
	return nil
}

func pfKill(c *call) error {
	c.w.PF.States = slices.DeleteFunc(c.w.PF.States, func(s world.State) bool {
		return c.arg["ID"] == fmt.Sprintf("%s/%08x", s.ID, s.Creator) || c.arg["ID"] == s.ID && s.Creator == c.w.PF.HostID
	})
	return nil
}

func pfStates(c *call) error {
	ipv6Port := regexp.MustCompile(`\[(\S+)\]:(\d+)`) // pfctl prints it as ADDR[PORT]
	for _, s := range c.w.PF.States {
		flow := s.Client + " -> " + s.Dialled
		switch {
		case s.In && s.Backend != "":
			flow = fmt.Sprintf("%s (%s) <- %s", s.Backend, s.Dialled, s.Client)
		case s.In:
			flow = s.Dialled + " <- " + s.Client
		}
		ends := [2]string{"ESTABLISHED", "ESTABLISHED"}
		switch {
		case s.Proto == "udp":
			ends = [2]string{"MULTIPLE", "MULTIPLE"}
		case s.HalfOpen && s.In:
			ends = [2]string{"CLOSED", "SYN_SENT"}
		case s.HalfOpen:
			ends = [2]string{"SYN_SENT", "CLOSED"}
		}
		c.printf("all %s %s       %s:%s\n   age 00:00:01, expires in 00:00:59, %d:%d pkts, 60:60 bytes, rule 0\n   id: %s creatorid: %08x\n",
			s.Proto, ipv6Port.ReplaceAllString(flow, "$1[$2]"), ends[0], ends[1], s.Packets, s.Packets, s.ID, s.Creator)
	}
	return nil
}
