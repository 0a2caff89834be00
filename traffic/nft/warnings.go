// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"

	"satld/internal/command"
	"satld/traffic/redirect"
)

// Warnings tells the operator if the host drops packets from and to the bridges, and
// how to change that. It looks only at the FORWARD chains of iptables and dockerd.
func (r *Redirector) Warnings(ctx context.Context, bridges []string) []string {
	out := r.warnings(ctx, ipv4, bridges)
	if r.lacksIPv6 != nil {
		out = append(out, lacksIPv6)
	}
	r.mu.Lock()
	subnets := r.subnets
	r.mu.Unlock()
	routed := slices.DeleteFunc(slices.Clone(bridges), func(b string) bool {
		return !slices.ContainsFunc(subnets, func(s redirect.Subnet) bool { return s.Bridge == b && s.Prefix.Addr().Is6() })
	})
	if len(routed) > 0 {
		out = append(out, r.warnings(ctx, ipv6, routed)...)
	}
	return out
}

// warnings returns the Warnings for one address family.
func (r *Redirector) warnings(ctx context.Context, f family, bridges []string) []string {
	text, err := r.nft(ctx, "", "-j", "list", "chain", string(f), "filter", "FORWARD")
	dropped := err == nil && forwardDrops([]byte(text))
	where := string(f) + "tables" // iptables or ip6tables
	if !dropped && f.legacyDrops(ctx) {
		dropped, where = true, where+"-legacy"
	}
	if !dropped {
		return nil
	}
	chain := "FORWARD"
	var allowed string
	if out, err := r.nft(ctx, "", "list", "chain", string(f), "filter", "FORWARD"); err == nil {
		allowed = out
	}
	if out, err := r.nft(ctx, "", "list", "chain", string(f), "filter", "DOCKER-USER"); err == nil {
		chain, allowed = "DOCKER-USER", allowed+out
	}
	var out []string
	for _, b := range bridges {
		if strings.Contains(allowed, fmt.Sprintf("iifname %q", b)) && strings.Contains(allowed, fmt.Sprintf("oifname %q", b)) {
			continue
		}
		out = append(out, fmt.Sprintf("the host's FORWARD chain drops packets by default (dockerd sets this policy): tasks on %s cannot reach other hosts, nor other hosts tasks, until you run: %s -I %s -i %s -j ACCEPT; %s -I %s -o %s -j ACCEPT",
			b, where, chain, b, where, chain, b))
	}
	return out
}

// forwardDrops reports whether a listing has a forward chain with the policy drop.
func forwardDrops(text []byte) bool {
	var l listing
	if json.Unmarshal(text, &l) != nil {
		return false
	}
	for _, o := range l.Nftables {
		if o.Chain != nil && o.Chain.Hook == "forward" && o.Chain.Policy == "drop" {
			return true
		}
	}
	return false
}

// legacyDrops does the same for the older iptables, whose rules nft(8) does not show.
// It runs iptables-legacy only if the host uses it.
func (f family) legacyDrops(ctx context.Context) bool {
	names, err := os.ReadFile("/proc/net/" + string(f) + "_tables_names")
	if err != nil || !strings.Contains(string(names), "filter") {
		return false
	}
	out, err := command.Run(ctx, command.Command{Argv: []string{string(f) + "tables-legacy", "-S", "FORWARD"}, Timeout: Timeout})
	return err == nil && strings.Contains(out, "-P FORWARD DROP")
}
