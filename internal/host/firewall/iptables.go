// SPDX-License-Identifier: BSD-2-Clause

package firewall

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/mattn/go-shellwords"

	"satld/internal/host/command"
)

// usesLegacy reports whether the older iptables, whose rules nft(8) does not show, has a table filter. Listing
// that table would create it.
func usesLegacy(f family) bool {
	names, err := os.ReadFile("/proc/net/" + string(f) + "_tables_names")
	return err == nil && slices.Contains(strings.Fields(string(names)), "filter")
}

// readIptables reads the table filter with a variant of iptables(8).
func readIptables(ctx context.Context, run command.Runner, f family, tool string) (table, error) {
	out, err := run(ctx, command.New(tool, "-w", "-S"))
	if err != nil {
		return table{}, err
	}
	t := table{family: f, name: "filter", tool: tool, chains: make(map[string][]rule)}
	for line := range strings.Lines(out) {
		words, err := shellwords.Parse(line)
		if err != nil {
			return table{}, fmt.Errorf("parse rule %q of %s: %w", line, tool, err)
		}
		switch {
		case len(words) < 3:
		case words[0] == "-P":
			t.bases = append(t.bases, baseChain{words[1], hook(strings.ToLower(words[1])), words[2] == "DROP"})
		case words[0] == "-A":
			t.chains[words[1]] = append(t.chains[words[1]], iptablesRule(words[2:]))
		}
	}
	return t, nil
}

var (
	iptablesFields = map[string]field{
		"-i": inField, "-o": outField, "-s": fromField, "-d": toField, "-p": protoField, "--dport": portField, "--dports": portField,
		"--dst-type": toTypeField, "--ctstate": stateField, "--state": stateField, "--limit": rateField, "--limit-burst": rateField,
	}
	iptablesVerdicts = map[string]verdict{"ACCEPT": accept, "DROP": drop, "REJECT": drop, "RETURN": leave}
)

// iptablesRule parses the options of a rule.
func iptablesRule(words []string) (r rule) {
	for len(words) > 1 {
		c := condition{negated: words[0] == "!"}
		if c.negated {
			words = words[1:]
		}
		if c.field = iptablesFields[words[0]]; len(words) < 2 {
			break
		}
		option, value := words[0], words[1]
		if c.field == unknownField && !slices.Contains([]string{"-m", "--comment", "-g", "-j"}, option) {
			// It may have any number of values, which count as further unknown options.
			r.conditions, words = append(r.conditions, c), words[1:]
			continue
		}
		words = words[2:]
		switch {
		case option == "-m", option == "--comment":
			continue
		case option == "-g":
			return rule{r.conditions, goTo, value}
		case option == "-j" && iptablesVerdicts[value] != proceed:
			return rule{r.conditions, iptablesVerdicts[value], ""}
		case option == "-j" && (value == "NFQUEUE" || value == "QUEUE"):
			return mayAccept(r.conditions)
		case option == "-j": // a target such as LOG acts like an empty chain
			return rule{r.conditions, jump, value}
		case c.field == inField, c.field == outField:
			value = strings.Replace(value, "+", "*", 1)
		case c.field == portField:
			value = strings.ReplaceAll(value, ":", "-")
		default:
			value = strings.ToLower(value)
		}
		c.values = strings.Split(value, ",")
		r.conditions = append(r.conditions, c)
	}
	return rule{}
}
