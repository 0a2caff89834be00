// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"strings"

	"satld/internal/host/command"
	"satld/internal/host/finding"
	"satld/internal/host/platform"
	"satld/traffic/redirect"
)

// Topic is that of the findings about nftables.
const Topic finding.Topic = "nftables"

// Check returns whether this host can run a Redirector. It changes nothing.
func Check(ctx context.Context) finding.Finding {
	if _, err := exec.LookPath("nft"); err != nil {
		return Topic.Failure("published ports and routing need nft, which is not in PATH", finding.InstallCommand("nftables"))
	}
	if err := try(ctx, ipv4); command.Refused(err) {
		return Topic.Failure("the kernel refuses satld's rules: "+err.Error(), "")
	} else if err != nil {
		return Topic.Unchecked(err)
	}
	var r Redirector
	r.tryIPv6(ctx)
	return r.Finding()
}

// Finding returns the result of Check as New found it.
func (r *Redirector) Finding() finding.Finding {
	if r.lacksIPv6 != nil {
		return Topic.Warning(fmt.Sprintf("the kernel cannot redirect IPv6 with nftables: containers are not reached over IPv6, and networks with IPv6 are not isolated: %v",
			r.lacksIPv6), "")
	}
	return Topic.OK("the kernel supports satld's rules")
}

// tryIPv6 adds IPv6 to the families if the host supports it. Some kernels have IPv6, but not all modules that the rules need.
func (r *Redirector) tryIPv6(ctx context.Context) {
	if !platform.IPv6() {
		return
	}
	if err := try(ctx, ipv6); command.Refused(err) {
		r.lacksIPv6 = err
	} else { // or nft took too long, as the next calls may
		r.families = append(r.families, ipv6)
	}
}

// try has the kernel check rules for a family, without loading them.
func try(ctx context.Context, f family) error {
	subnet, host := netip.MustParsePrefix("192.0.2.0/24"), netip.IPv4Unspecified()
	if f == ipv6 {
		subnet, host = netip.MustParsePrefix("fd00::/64"), netip.IPv6Unspecified()
	}
	task := subnet.Addr().Next().Next()
	rules := redirect.Rules{Subnets: []redirect.Subnet{{Bridge: "satl0", Prefix: subnet}}, Pools: []redirect.Pool{
		{Port: redirect.Port{Proto: "tcp", HostIP: host, Published: 1}, Endpoints: []netip.AddrPort{netip.AddrPortFrom(task, 1), netip.AddrPortFrom(task.Next(), 1)}},
		{Port: redirect.Port{Proto: "udp", HostIP: host, Published: 1}},
	}}
	_, err := command.Run(ctx, command.Command{Timeout: Timeout, Argv: []string{"nft", "-c", "-f", "-"}, Stdin: plan(rules, "", f).script("satl_try", nil)})
	if failed, ok := errors.AsType[*command.Error](err); ok {
		failed.Stderr, _, _ = strings.Cut(failed.Stderr, "\n") // the rest quotes rules
	}
	return err
}
