// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"satld/test/fakefreebsd/world"
)

// liveJail returns the jail with a name. Dying jails cannot be entered.
func (c *call) liveJail(name string) (*world.Jail, error) {
	if j := c.w.Jail(name); j != nil && !j.Dying {
		return j, nil
	}
	switch {
	case c.Tool == "jail":
		return nil, fmt.Errorf("%q not found", name)
	case c.Tool == "ps":
		return nil, fmt.Errorf("Invalid jail id: %s", name) //nolint:staticcheck // its message
	case c.Tool == "route" || c.Tool == "netstat":
		return nil, errors.New("Jail not found") //nolint:staticcheck // their message
	case c.Tool == "ifconfig" && c.Args[0] == "-j":
		return nil, errors.New("jail not found: No such file or directory")
	}
	return nil, fmt.Errorf("jail %q not found", name)
}

func jls(c *call) error {
	c.printf("jid name dying path\n")
	for _, j := range c.w.Jails {
		c.printf("%d %s %t %s\n", j.JID, j.Name, j.Dying, j.Path)
	}
	return nil
}

func jail(c *call) error {
	j, err := c.liveJail(c.arg["NAME"])
	if err != nil {
		return err
	}
	return c.removeJail(j)
}

// ps lists all processes. Zombies are shown without a jail, because Linux no
// longer reports their root.
func ps(c *call) error {
	jids := make(map[int]int)
	for _, j := range c.w.Jails {
		for _, pid := range j.Processes() {
			jids[pid] = j.JID
		}
	}
	for _, pid := range world.AllProcesses() {
		if state := world.StateOf(pid); state != "" {
			c.printf("%d %d %s\n", jids[pid], pid, state)
		}
	}
	return nil
}

func psOfJail(c *call) error {
	j, err := c.liveJail(c.arg["NAME"])
	if err != nil {
		return err
	}
	for _, pid := range j.Processes() {
		c.printf("%d\n", pid)
	}
	return nil
}

// psTimes prints the CPU time of each process of a jail, with that of the children that it has reaped.
func psTimes(c *call) error {
	j, err := c.liveJail(c.arg["NAME"])
	if err != nil {
		return err
	}
	for _, pid := range j.Processes() {
		used := world.CPUTime(pid)
		c.printf("%d:%05.2f\n", used/time.Minute, (used % time.Minute).Seconds())
	}
	return nil
}

// removeJail implements jail_remove(2). It kills the processes and returns
// before the jail is gone.
func (c *call) removeJail(j *world.Jail) error {
	if err := j.KillAll(); err != nil {
		return err
	}
	if c.w.Knobs.Dying == 0 {
		return c.bury(j)
	}
	j.Dying = true
	if c.w.Knobs.Dying > 0 {
		j.GoneAt = time.Now().Add(c.w.Knobs.Dying)
	}
	return nil
}

// buryExpired removes the dying jails whose time is up.
func (c *call) buryExpired() {
	for _, j := range slices.Clone(c.w.Jails) {
		if j.Dying && !j.GoneAt.IsZero() && time.Now().After(j.GoneAt) {
			if err := c.bury(j); err != nil {
				c.w.Wrong("bury jail %s: %v", j.Name, err)
			}
		}
	}
}

// bury removes a dying jail. The interfaces in its VNET return to the host
// under their current names; if_vmove(9) does not check whether those are free.
func (c *call) bury(j *world.Jail) error {
	for _, l := range slices.Clone(c.w.Links) {
		switch {
		case l.Jail != j.Name:
		case l.Kind == "lo":
			c.forgetLink(l)
		case c.w.Link("", l.Name) != nil:
			c.w.Wrong("jail %s is gone and its interface %s returns to a host that has one of this name", j.Name, l.Name)
		default:
			if err := c.returnToHost(l); err != nil {
				return err
			}
		}
	}
	c.w.Jails = slices.DeleteFunc(c.w.Jails, func(o *world.Jail) bool { return o == j })
	// If this tool is killed, as probes are, the next one must not look for the
	// namespace of a jail that is gone.
	if err := c.w.Save(); err != nil || j.NetNS == "" {
		return err
	}
	// The namespace was never pinned if create was killed before that.
	if err := unix.Unmount(j.NetNS, unix.MNT_DETACH); err != nil && err != unix.ENOENT && err != unix.EINVAL {
		return fmt.Errorf("release the VNET of jail %s: %w", j.Name, err)
	}
	return os.RemoveAll(j.NetNS)
}

// rctl lists, adds or removes limits. A limited jail need not exist.
func rctl(c *call) error {
	rule, filter := c.arg["RULE"], c.arg["FILTER"]
	switch has := slices.ContainsFunc(c.w.Rctl, func(r string) bool { return strings.HasPrefix(r, filter+":") }); {
	case c.w.Sysctls["kern.racct.enable"] != "1":
		return errors.New("RACCT/RCTL present, but disabled; enable using kern.racct.enable=1 tunable")
	case rule != "" && !regexp.MustCompile(limit).MatchString(rule):
		return fmt.Errorf("failed to add rule '%s': Invalid argument", rule)
	case rule != "": // replaces one that differs only in the amount
		prefix := rule[:strings.Index(rule, "=")+1]
		c.w.Rctl = append(slices.DeleteFunc(c.w.Rctl, func(r string) bool { return strings.HasPrefix(r, prefix) }), rule)
	case filter != "" && !has:
		return fmt.Errorf("failed to remove rule '%s': No such process", filter)
	case filter != "":
		c.w.Rctl = slices.DeleteFunc(c.w.Rctl, func(r string) bool { return strings.HasPrefix(r, filter+":") })
	default:
		c.printf("%s\n", strings.Join(c.w.Rctl, "\n"))
	}
	return nil
}

const limit = `^jail:[\w.-]+:(memoryuse:sigkill|memoryuse:log|pcpu:deny|maxproc:deny)=\d+$`

// rctlUsage prints what a jail uses, in the form of rctl(8).
func rctlUsage(c *call) error {
	name := strings.TrimPrefix(c.arg["FILTER"], "jail:")
	j := c.w.Jail(name)
	if j == nil {
		c.printf("cputime=0\nmemoryuse=0\nmaxproc=0\npcpu=0\n")
		return nil
	}
	var used time.Duration
	for _, pid := range j.Processes() {
		used += world.CPUTime(pid)
	}
	// pcpu is an estimate that a real host has shown for an idle jail with probes.
	c.printf("cputime=%d\nmemoryuse=4194304\nmaxproc=2\npcpu=433\n", used/time.Second)
	return nil
}

// netstatJail prints the counters of a jail's interfaces.
func netstatJail(c *call) error {
	if _, err := c.liveJail(c.arg["NAME"]); err != nil {
		return err
	}
	c.printf(`{"statistics": {"interface": [{"name":"lo0","network":"<Link#1>","received-bytes":9},` +
		`{"name":"eth0","network":"<Link#2>","address":"02:00:00:00:00:01","received-packets":1,"received-errors":2,"dropped-packets":3,` +
		`"received-bytes":400,"sent-packets":5,"send-errors":6,"sent-bytes":700,"collisions":0},{"name":"eth0","network":"10.0.0.0/24","received-bytes":1}]}}`)
	return nil
}

// netstatSockets lists only the sockets of Knobs.Listens: the fake jails have no network stack of their own.
func netstatSockets(c *call) error {
	if _, err := c.liveJail(c.arg["NAME"]); err != nil {
		return err
	}
	var sockets []string
	for _, port := range c.w.Knobs.Listens {
		for _, proto := range []string{"tcp4", "udp4"} {
			sockets = append(sockets, fmt.Sprintf(`{"protocol":%q,"local":{"address":"*","port":"%d"},"remote":{"address":"*","port":"*"}}`, proto, port))
		}
	}
	c.printf(`{"statistics": {"socket": [%s]}}`, strings.Join(sockets, ","))
	return nil
}

// netstatCounters prints the counters of a jail that has had no client.
func netstatCounters(c *call) error {
	if _, err := c.liveJail(c.arg["NAME"]); err != nil {
		return err
	}
	c.printf(`{"statistics": {"tcp": {"connections-accepts":0,"connection-requests":0}, "udp": {"delivered-packets":0}}}`)
	return nil
}

// cpuset restricts a jail to a set of CPUs.
func cpuset(c *call) error {
	for _, j := range c.w.Jails {
		if strconv.Itoa(j.JID) == c.arg["JID"] {
			return nil
		}
	}
	return fmt.Errorf("jail %s not found", c.arg["JID"])
}

func sysctl(c *call) error {
	value, ok := c.w.Sysctls[c.arg["OID"]]
	if !ok {
		var err error
		if value, ok, err = c.ftable(c.arg["OID"]); err != nil {
			return err
		}
	}
	if !ok {
		return fmt.Errorf("unknown oid '%s'", c.arg["OID"])
	}
	c.printf("%s\n", value)
	return nil
}

// kldstat reports whether the Linuxulator is loaded, which adds OIDs.
func kldstat(c *call) error {
	if c.w.Sysctls["compat.linux.osrelease"] == "" {
		return errReported // -q prints nothing
	}
	return nil
}
