// SPDX-License-Identifier: BSD-2-Clause

package firewall

import (
	"math"
	"net"
	"slices"
	"strings"
)

// PF has filter rules or translation rules of pf.
type PF []pfRule

// pfRule is a rule. An empty field matches every packet.
type pfRule struct {
	text                     string
	action                   string // one of pfActions
	anchor                   string // that it evaluates
	target                   string // of a translation
	redirects                bool   // it is a filter rule with rdr-to
	hasPorts                 bool   // ports is nil all the same if they are unknown
	ours                     bool   // it is satld's anchor
	quick, tags              bool
	direction, family, proto string
	on, from, to, tagged     operand
	ports, fromPorts         *portRange
	uncertain                bool // it has further conditions or options
}

// operand is a word that may follow a "!".
type operand struct {
	value   string
	negated bool
}

// portRange includes both ends.
type portRange struct {
	first, last int
	negated     bool
}

// privileged reports whether the range is known, and has only ports that ordinary clients do not connect from.
func (r *portRange) privileged() bool { return r != nil && !r.negated && r.last < 1024 }

var pfActions = []string{"pass", "block", "match", "anchor", "no nat", "nat-anchor", "rdr", "no rdr", "rdr-anchor", "binat", "binat-anchor"}

// ParsePF parses the output of `pfctl -s rules` or `pfctl -s nat`. It skips the contents of inline anchors.
func ParsePF(listing string) (rules PF) {
	depth := 0
	for line := range strings.Lines(listing) {
		line = strings.TrimSpace(line)
		if r := parsePFRule(line); depth == 0 && slices.Contains(pfActions, r.action) {
			rules = append(rules, r)
		}
		if strings.HasSuffix(line, "{") {
			depth++
		} else if line == "}" {
			depth--
		}
	}
	return rules
}

func parsePFRule(line string) pfRule {
	w := splitRule(line)
	r := pfRule{text: line, action: w.next()}
	if r.action == "no" {
		r.action += " " + w.next()
	}
	if strings.HasSuffix(r.action, "anchor") && len(w) > 0 && strings.HasPrefix(w[0], `"`) {
		r.anchor = strings.Trim(w.next(), `"`)
		r.ours = r.anchor == "satl/*"
	}
	for len(w) > 0 {
		negated := w.skip("!")
		switch word := w.next(); word {
		case "drop", "return", "return-rst", "all", "log":
		case "label", "ridentifier":
			w.next()
		case "->":
			r.target = w.next()
			return r
		case "rdr-to":
			r.redirects = true
		case "quick":
			r.quick = true
		case "in", "out":
			r.direction = word
		case "inet", "inet6":
			r.family = word
		case "proto":
			r.proto = w.next()
		case "on":
			r.on = w.operand()
		case "from":
			r.from = w.operand()
			if w.skip("port") {
				r.fromPorts, r.uncertain = w.ports(r.proto), true
			}
		case "to":
			r.to = w.operand()
			if w.skip("port") {
				r.ports, r.hasPorts = w.ports(r.proto), true
				r.uncertain = r.uncertain || r.ports == nil
			}
		case "tag":
			r.tags = w.next() != ""
		case "tagged":
			r.tagged = operand{w.next(), negated}
		default:
			// The options of log are in parentheses.
			harmless := strings.HasPrefix(word, "(") || strings.HasPrefix(word, "return-")
			r.uncertain = r.uncertain || !harmless
		}
	}
	return r
}

// ruleWords is the rest of a rule.
type ruleWords []string

// splitRule splits at the spaces outside of quotes and parentheses.
func splitRule(line string) (w ruleWords) {
	start, depth, quoted := 0, 0, false
	for i, c := range line {
		switch {
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '(':
			depth++
		case c == ')':
			depth--
		case c == ' ' && depth == 0:
			w, start = append(w, line[start:i]), i+1
		}
	}
	return append(w, line[start:])
}

// next removes and returns a word, or "" at the end.
func (w *ruleWords) next() (word string) {
	if len(*w) > 0 {
		word, *w = (*w)[0], (*w)[1:]
	}
	return word
}

// skip removes a word if it is the next one, and reports whether it was.
func (w *ruleWords) skip(word string) bool {
	found := len(*w) > 0 && (*w)[0] == word
	if found {
		w.next()
	}
	return found
}

func (w *ruleWords) operand() operand {
	negated := w.skip("!")
	o := operand{w.next(), negated}
	if w.skip("-") { // a range of addresses
		o.value += "-" + w.next()
	}
	return o
}

// ports parses what follows "port". It returns nil for an unknown form or name.
func (w *ruleWords) ports(proto string) *portRange {
	known := true
	number := func(name string) int {
		n, err := net.LookupPort(proto, name)
		known = known && err == nil && name != ""
		return n
	}
	var r portRange
	switch word := w.next(); {
	case word == "=", word == "!=":
		n := number(w.next())
		r = portRange{n, n, word == "!="}
	case word == "<=", word == ">":
		r = portRange{0, number(w.next()), word == ">"}
	case word == ">=", word == "<":
		r = portRange{number(w.next()), math.MaxUint16, word == "<"}
	case w.skip("><"):
		r = portRange{number(word) + 1, number(w.next()) - 1, false}
	case w.skip("<>"):
		r = portRange{number(word), number(w.next()), true}
	default:
		first, last, _ := strings.Cut(word, ":")
		r = portRange{number(first), number(last), false}
	}
	if !known {
		return nil
	}
	return &r
}
