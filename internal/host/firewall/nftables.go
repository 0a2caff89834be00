// SPDX-License-Identifier: BSD-2-Clause

package firewall

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"satld/internal/host/command"
)

// listing is the part of the output of `nft -j list` that we use (libnftables-json(5)).
type listing struct {
	Nftables []struct {
		Table *struct{ Flags json.RawMessage }
		Chain *struct {
			Family                    family
			Table, Name, Type, Policy string
			Hook                      hook
		}
		Rule *struct {
			Chain string
			Expr  []statement
		}
	}
}

func list(ctx context.Context, run command.Runner, what ...string) (l listing, err error) {
	out, err := run(ctx, command.New(append([]string{"nft", "--json", "--terse", "list"}, what...)...))
	if err != nil {
		return l, err
	}
	if err := json.Unmarshal([]byte(out), &l); err != nil {
		return l, fmt.Errorf("parse the output of nft list %s: %w", strings.Join(what, " "), err)
	}
	return l, nil
}

// readTables returns the tables of other programs that filter incoming or forwarded packets, and the errors
// of those that it cannot read. It does not list the tables of satld, which can be large.
func readTables(ctx context.Context, run command.Runner) (tables []table, failed error) {
	all, failed := list(ctx, run, "chains")
	var found []table
	for _, o := range all.Nftables {
		c := o.Chain
		if c == nil || c.Type != "filter" || c.Hook != input && c.Hook != forward || !slices.Contains([]family{ipv4, ipv6, both}, c.Family) ||
			strings.HasPrefix(c.Table, "satl_") || strings.HasPrefix(c.Table, "satl-") {
			continue
		}
		i := slices.IndexFunc(found, func(t table) bool { return t.family == c.Family && t.name == c.Table })
		if i < 0 {
			i, found = len(found), append(found, table{family: c.Family, name: c.Table})
		}
		found[i].bases = append(found[i].bases, baseChain{c.Name, c.Hook, c.Policy == "drop"})
	}
	keep := func(t table, err error) {
		if failed = errors.Join(failed, err); err == nil {
			tables = append(tables, t)
		}
	}
	for _, t := range found {
		keep(readTable(ctx, run, t))
	}
	for _, f := range []family{ipv4, ipv6} {
		if usesLegacy(f) {
			keep(readIptables(ctx, run, f, string(f)+"tables-legacy"))
		}
	}
	return tables, failed
}

// readTable returns t with its rules.
func readTable(ctx context.Context, run command.Runner, t table) (table, error) {
	if t.family != both && t.name == "filter" && t.bases[0].name == strings.ToUpper(string(t.bases[0].hook)) {
		// nft does not show the options of iptables' extensions, and iptables refuses some rules that nft wrote.
		t.tool = string(t.family) + "tables"
		read, err := readIptables(ctx, run, t.family, t.tool+"-nft")
		if !errors.Is(err, exec.ErrNotFound) && !command.Refused(err) {
			if read.tool = t.tool; usesLegacy(t.family) {
				read.tool += "-nft"
			}
			return read, err
		}
	}
	l, err := list(ctx, run, "table", string(t.family), t.name)
	if (err != nil || l.hasTableFlags()) && t.dormant(ctx, run) {
		return table{family: t.family, name: t.name}, nil
	}
	t.chains = make(map[string][]rule)
	for _, o := range l.Nftables {
		if r := o.Rule; r != nil {
			t.chains[r.Chain] = append(t.chains[r.Chain], nftRules(r.Expr)...)
		}
	}
	return t, err
}

func (l listing) hasTableFlags() bool {
	for _, o := range l.Nftables {
		if o.Table != nil && o.Table.Flags != nil {
			return true
		}
	}
	return false
}

var dormantFlag = regexp.MustCompile(`(?m)^\tflags .*dormant`)

// dormant reports whether the kernel is known to call none of a table's chains. It reads nft's text, because
// version 1.0.6 garbles the flags of a table in JSON.
func (t table) dormant(ctx context.Context, run command.Runner) bool {
	out, err := run(ctx, command.New("nft", "--terse", "list", "table", string(t.family), t.name))
	return err == nil && dormantFlag.MatchString(out)
}

// statement is an object whose only key is the kind of statement.
type statement map[string]json.RawMessage

var nftVerdicts = map[string]verdict{"accept": accept, "drop": drop, "reject": drop, "return": leave, "jump": jump, "goto": goTo}

// nftRules converts a rule. One with a verdict map becomes a rule for each element. A rule of an unknown form may accept.
func nftRules(statements []statement, conditions ...condition) (rules []rule) {
	for _, s := range statements {
		for kind, body := range s {
			var b struct {
				Op, Target  string
				Left, Key   selector
				Right, Data json.RawMessage
			}
			if !slices.Contains([]string{"match", "vmap", "jump", "goto"}, kind) {
				body = []byte("{}")
			}
			if json.Unmarshal(body, &b) != nil {
				return []rule{mayAccept(conditions)}
			}
			switch kind {
			case "match":
				if !slices.Contains([]string{"==", "!=", "in"}, b.Op) {
					b.Left = selector{}
				}
				conditions = append(conditions, b.Left.conditions(b.Op == "!=", b.Right)...)
			case "limit", "quota", "ct count", "meter", "set":
				conditions = append(conditions, condition{field: rateField})
			case "xt":
				conditions = append(conditions, condition{field: unknownField})
			case "queue":
				return []rule{mayAccept(conditions)}
			case "vmap":
				var data struct{ Set [][2]json.RawMessage }
				if json.Unmarshal(b.Data, &data) != nil {
					return []rule{mayAccept(conditions)}
				}
				for _, e := range data.Set {
					if then := (statement{}); json.Unmarshal(e[1], &then) == nil {
						rules = append(rules, nftRules([]statement{then}, slices.Concat(conditions, b.Key.conditions(false, e[0]))...)...)
					}
				}
				return rules
			}
			if v, ok := nftVerdicts[kind]; ok {
				return []rule{{conditions, v, b.Target}}
			}
		}
	}
	return nil
}

// selector is the left side of a match.
type selector struct {
	Meta, Ct struct{ Key string }
	Payload  struct{ Protocol, Field string }
	Fib      struct {
		Result string
		Flags  json.RawMessage
	}
}

var nftFields = map[string]field{
	"meta iifname": inField, "meta iif": inField, "meta oifname": outField, "meta oif": outField,
	"meta nfproto": familyField, "meta l4proto": protoField, "ct state": stateField, "ct status": stateField,
	"ip saddr": fromField, "ip daddr": toField, "ip protocol": protoField, "ip6 saddr": fromField, "ip6 daddr": toField, "ip6 nexthdr": protoField,
	"tcp dport": portField, "udp dport": portField, "th dport": portField, "fib daddr type": toTypeField,
}

// nftImplied has what a match on a header implies.
var nftImplied = map[string]condition{
	"ip": {field: familyField, values: []string{"ipv4"}}, "ip6": {field: familyField, values: []string{"ipv6"}},
	"tcp": {field: protoField, values: []string{"tcp"}}, "udp": {field: protoField, values: []string{"udp"}},
}

func (s selector) conditions(negated bool, right json.RawMessage) []condition {
	name := s.Payload.Protocol + " " + s.Payload.Field
	switch {
	case s.Meta.Key != "":
		name = "meta " + s.Meta.Key
	case s.Ct.Key != "":
		name = "ct " + s.Ct.Key
	case s.Fib.Result != "":
		name = "fib " + strings.Join(append(nftValues(s.Fib.Flags), s.Fib.Result), " ")
	}
	out := []condition{{nftFields[name], negated, nftValues(right)}}
	if implied, ok := nftImplied[s.Payload.Protocol]; ok {
		out = append(out, implied)
	}
	return out
}

// nftValues returns the values on the right side of a match.
func nftValues(text json.RawMessage) (values []string) {
	var v struct {
		Set, Range []json.RawMessage
		Prefix     *struct {
			Addr string
			Len  int
		}
	}
	switch {
	case json.Unmarshal(text, &v.Set) != nil && json.Unmarshal(text, &v) != nil: // a string or a number
		return []string{strings.Trim(string(text), `"`)}
	case v.Prefix != nil:
		return []string{fmt.Sprintf("%s/%d", v.Prefix.Addr, v.Prefix.Len)}
	case len(v.Range) == 2:
		return []string{string(v.Range[0]) + "-" + string(v.Range[1])}
	}
	for _, e := range v.Set {
		values = append(values, nftValues(e)...)
	}
	return values
}
