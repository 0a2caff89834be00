// SPDX-License-Identifier: BSD-2-Clause

// Package pfconf parses the rules of pf.conf(5) that satld and its tests write,
// and decides which packets they match. It refuses what pfctl(8) refuses in
// them: unknown words, statements in the wrong order, long names, wrong
// addresses and ports, ports without a protocol, redirects without a target.
// Any other statement is an error too, so that a test that begins to use one
// shows the gap.
package pfconf

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Ruleset is the content of an anchor or of the main ruleset.
type Ruleset struct {
	Tables []Table
	Rules  []Rule
	Skip   []string // the interfaces that pf ignores
}

// Table is the declaration of a table.
type Table struct {
	Name    string
	Persist bool
	Listed  bool     // it has a list of addresses, which may be empty
	Addrs   []string // those with a "!" are exceptions
}

// Rule is a rule, or a line that evaluates anchors.
type Rule struct {
	Text   string
	Action string // "rdr pass", "no rdr", "block return in quick", "anchor", ...
	Anchor string // the anchors to evaluate, such as satl/*

	// On is the name or group of an interface. On, From and To may begin with
	// "! ". Empty fields match everything.
	On, Family, Proto, From, To, Port string
	Target, TargetPort                string
	Tagging                           string // "tag", "tagged" or "! tagged"; there is only one tag
}

const (
	iface     = `[A-Za-z][\w.-]{0,14}`
	tableName = `[\w.-]{1,31}` // PF_TABLE_NAME_SIZE without the terminating zero
	host      = `((?:! )?(?:any|\(self\)|<` + tableName + `>|[\da-f:./]+))`
)

// The forms are compiled on first use: most calls of the fake tools need none.
var (
	tableForm  = form(`^table <(` + tableName + `)> (persist|const)(?: \{(?: (.+))? \})?$`)
	anchorForm = form(`^((?:nat-|rdr-)?anchor) "(.+)"$`)
	ruleForm   = form(`^(nat|no nat|no rdr|rdr pass|rdr|pass (?:in |out )?quick|block (?:drop|return) (?:in|out) quick)(?: on ((?:! )?` + iface + `))?(?: (inet6?))?` +
		`(?: proto (tcp|udp|ipv6-icmp))? from ` + host + ` to ` + host + `(?: port (\d{1,5}(?::\d{1,5})?))?(?: (tag|tagged|! tagged) \w+)?` +
		`(?: icmp6-type \{ neighbrsol, neighbradv \} no state)?` +
		`(?: flags any keep state(?: \(sloppy(?:, tcp\.(?:closing|finwait|closed) \d+)*\))?)?` +
		`(?: -> (<` + tableName + `>|\(` + iface + `(?::0)?\)|[\da-f:.]+)(?:(?: port (\d{1,5}(?::\d{1,5})?))? round-robin| port \d{1,5}:\d{1,5})?)?$`)
)

func form(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}

// Parse parses a ruleset. The error is that of the first wrong line.
func Parse(text string) (Ruleset, error) {
	var out Ruleset
	stage := 0
	for i, line := range strings.Split(text, "\n") {
		at, err := out.add(line)
		if err == nil && at > 0 && at < stage {
			err = errors.New("Rules must be in order: options, translation, filtering") //nolint:staticcheck // pfctl's message
		}
		if err != nil {
			return Ruleset{}, fmt.Errorf("stdin:%d: %w: %s", i+1, err, line)
		}
		stage = max(stage, at)
	}
	return out, nil
}

// add parses a line. stage is its place in the order of statements: 1 for
// options, 2 for translation, 3 for filter rules, 0 for what may be anywhere.
func (s *Ruleset) add(line string) (stage int, err error) {
	if name, ok := strings.CutPrefix(line, "set skip on "); ok {
		s.Skip = append(s.Skip, name)
		return 1, nil
	}
	if m := tableForm().FindStringSubmatch(line); m != nil {
		t := Table{Name: m[1], Persist: m[2] == "persist", Listed: strings.HasSuffix(line, "}")}
		for _, a := range strings.Split(m[3], ", ") {
			if _, err := ParseAddr(a); err != nil && m[3] != "" {
				return 0, err
			}
			t.Addrs = append(t.Addrs, a)
		}
		if m[3] == "" {
			t.Addrs = nil
		}
		s.Tables = append(s.Tables, t)
		return 0, nil
	}
	r := Rule{Text: line}
	if m := anchorForm().FindStringSubmatch(line); m != nil {
		r.Action, r.Anchor = m[1], m[2]
	} else if m := ruleForm().FindStringSubmatch(line); m != nil {
		r.Action, r.On, r.Family, r.Proto, r.From, r.To, r.Port = m[1], m[2], m[3], m[4], m[5], m[6], m[7]
		r.Tagging, r.Target, r.TargetPort = m[8], m[9], m[10]
		if err := r.check(); err != nil {
			return 0, err
		}
	} else if line == "" {
		return 0, nil
	} else if line != "pass all" {
		return 0, errors.New("syntax error")
	}
	s.Rules = append(s.Rules, r)
	if r.Translation() {
		return 2, nil
	}
	return 3, nil
}

func (r Rule) check() error {
	if (r.Target != "") != (r.Action == "nat" || r.Action == "rdr" || r.Action == "rdr pass") {
		return errors.New("syntax error")
	}
	if r.Port != "" && r.Proto == "" {
		return errors.New("port only applies to tcp/udp/sctp")
	}
	for _, port := range append(strings.Split(r.Port, ":"), strings.Split(r.TargetPort, ":")...) {
		if _, err := netip.ParseAddrPort("0.0.0.0:" + port); err != nil && port != "" {
			return fmt.Errorf("unknown port %s", port)
		}
	}
	for _, h := range []string{r.From, r.To, r.Target} {
		if h = strings.TrimPrefix(h, "! "); h != "" && h != "any" && h[0] != '<' && h[0] != '(' {
			p, err := ParseAddr(h)
			if err != nil {
				return err
			}
			if !r.hasFamilyOf(p.Addr()) {
				return errors.New("rule expands to no valid combination")
			}
		}
	}
	return nil
}

func (r Rule) hasFamilyOf(a netip.Addr) bool {
	return r.Family == "" || a.Is6() == (r.Family == "inet6")
}

// Translation reports whether `pfctl -s nat` lists the rule, and not `-s rules`.
func (r Rule) Translation() bool {
	return strings.Contains(r.Action, "nat") || strings.Contains(r.Action, "rdr")
}

// ParseAddr parses an address or prefix in a table. A leading "!" is ignored.
func ParseAddr(s string) (netip.Prefix, error) {
	s = strings.TrimPrefix(s, "!")
	if p, err := netip.ParsePrefix(s); err == nil {
		return p, nil
	}
	a, err := netip.ParseAddr(s)
	if err != nil {
		return netip.Prefix{}, fmt.Errorf("could not parse host specification: %s", s)
	}
	return netip.PrefixFrom(a, a.BitLen()), nil
}

// Packet is what a rule looks at.
type Packet struct {
	Proto    string
	From, To netip.AddrPort
	On       []string // name and groups of the interface
	Self     []netip.Addr
	Tagged   bool
	Tables   func(name string) []string
}

// Matches reports whether the rule applies to a packet.
func (r Rule) Matches(p Packet) bool {
	on, not := strings.CutPrefix(r.On, "! ")
	if r.Tagging == "tagged" && !p.Tagged || r.Tagging == "! tagged" && p.Tagged {
		return false
	}
	return (r.On == "" || slices.Contains(p.On, on) != not) && (r.Proto == "" || r.Proto == p.Proto) && r.hasFamilyOf(p.To.Addr()) &&
		r.hasPort(p.To.Port()) && p.holds(r.From, p.From.Addr()) && p.holds(r.To, p.To.Addr())
}

// hasPort reports whether the rule has no port, or a port or range that matches.
func (r Rule) hasPort(port uint16) bool {
	var first, last uint16
	n, _ := fmt.Sscanf(r.Port, "%d:%d", &first, &last) // check has accepted it
	return n == 0 || port >= first && port <= max(first, last)
}

// Redirect returns the port to which an rdr rule leads one that it matches, as pf_get_translation of sys/netpfil/pf/pf_lb.c does.
func (r Rule) Redirect(port uint16) uint16 {
	var from, first, last uint16
	n, _ := fmt.Sscanf(r.TargetPort, "%d:%d", &first, &last) // check has accepted both
	_, _ = fmt.Sscanf(r.Port, "%d", &from)
	switch n {
	case 0:
		return port
	case 1:
		return first
	}
	return first + (port-from)%(last-first+1)
}

// holds reports whether a host specification matches an address. The most
// specific entry of a table decides.
func (p Packet) holds(host string, addr netip.Addr) (yes bool) {
	host, not := strings.CutPrefix(host, "! ")
	entries := []string{host}
	switch {
	case host == "any":
		return !not
	case host == "(self)":
		return slices.Contains(p.Self, addr) != not
	case host[0] == '<':
		entries = p.Tables(strings.Trim(host, "<>"))
	}
	best := -1
	for _, e := range entries {
		if prefix, err := ParseAddr(e); err == nil && prefix.Contains(addr) && prefix.Bits() > best {
			best, yes = prefix.Bits(), e[0] != '!'
		}
	}
	return yes != not
}
