// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"context"
	"strings"
	"testing"

	"satld/internal/host/command"
	"satld/traffic/redirect"
)

const (
	ourAnchor = "anchor \"satl/*\" all\n"
	// closedHost is the manual's ruleset without its line for published ports.
	closedHost = ourAnchor + `block drop all
pass in on vtnet0 proto tcp from any to any port = ssh flags S/SA keep state
pass out on vtnet0 all flags S/SA keep state
pass on ! vtnet0 inet from 10.88.0.0/16 to any flags S/SA keep state
pass on ! vtnet0 inet from 10.89.0.0/16 to any flags S/SA keep state
`
)

func problemWith(t *testing.T, r *Redirector, rules redirect.Rules) string {
	t.Helper()
	must(t, r.Apply(t.Context(), rules))
	_, err := r.Audit(t.Context())
	must(t, err)
	return r.Problem()
}

func TestBlockedPort(t *testing.T) {
	const blockPort = ourAnchor + "block drop out proto tcp from any to any port "
	for blocked, rulesets := range map[bool][]string{
		true: {
			closedHost,
			"scrub in all fragment reassemble\nblock drop in quick all\n" + ourAnchor,
			"block drop in quick on vtnet0 inet from any to 10.0.0.0/8\n" + ourAnchor,
			closedHost + "pass out proto tcp from any port = ssh to any no state",
			closedHost + "pass proto tcp from any to any port = 8080 flags S/SA keep state", // the rules see the target port
			closedHost + "pass out proto udp all keep state",
			closedHost + "pass out all flags S/SA keep state ! tagged satl",
			closedHost + "pass out from (self) to any flags S/SA keep state",
			closedHost + `anchor "blacklistd/*" in on vtnet0 all`,
			closedHost + "anchor in all {\n  pass all flags S/SA keep state\n}",
			ourAnchor + "block drop quick inet from any to 10.0.0.0/8\npass all flags S/SA keep state",
			ourAnchor + `block return log (all, to pflog1) on bridge all label "not in here"`,
			blockPort + "= http", blockPort + "!= 81", blockPort + "< 81", blockPort + ">= 80", blockPort + "70:80", blockPort + "79 >< 81",
		},
		false: {
			ourAnchor,
			closedHost + "pass out proto tcp from any port > 1023 to any flags S/SA keep state",
			closedHost + "pass out all flags S/SA keep state tagged satl",
			closedHost + "pass out all flags S/SA keep state",
			closedHost + "pass on satl01234567g all flags S/SA keep state",
			closedHost + "pass out proto 6 from any to any port = 80 flags S/SA keep state",
			closedHost + "pass out inet from 10.0.0.0/8 to any flags S/SA keep state",
			closedHost + "pass out from <office> to <tasks> flags S/SA keep state",
			closedHost + "pass out inet from any to 10.88.0.1 - 10.88.0.9 flags S/SA keep state",
			closedHost + `anchor "mine" all`,
			closedHost + "match out all tag mine\npass out all flags S/SA keep state tagged mine",
			"pass out quick all flags S/SA keep state\n" + closedHost,
			"scrub in all fragment reassemble\nblock drop in all\n" + ourAnchor,
			"block drop in quick from <banned> to any\n" + ourAnchor,
			ourAnchor + "block drop in quick all",
			ourAnchor + "block drop quick from <bruteforce> to any",
			ourAnchor + "block drop quick inet from ! 192.0.2.0/24 to any",
			ourAnchor + "block drop out quick on egress inet from any to 10.0.0.0/8",
			ourAnchor + "block drop quick inet6 all",
			ourAnchor + "block drop quick proto tcp all flags FPU/FPU",
			ourAnchor + "block drop quick proto tcp from any port = 80 to any",
			blockPort + "= smtp", blockPort + "= no-such-name", blockPort + "> 80", blockPort + "<= 79", blockPort + "80 >< 90", blockPort + "80 <> 90",
		},
	} {
		for _, rules := range rulesets {
			m := newMemory()
			m.rules = rules
			if got := problemWith(t, open(t, m), rulesOf(web("10.88.0.2:80"))); (got != "") != blocked {
				t.Errorf("the problem is %q with:\n%s", got, rules)
			}
		}
	}
}

func TestBlockedPortFollowsChanges(t *testing.T) {
	m := newMemory()
	m.rules = closedHost
	r := open(t, m)
	expect := func(when string, rules redirect.Rules, want string) {
		t.Helper()
		if got := problemWith(t, r, rules); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: %q, want %q", when, got, want)
		}
	}
	local, remote, proxied := rulesOf(web("10.88.0.2:80")), rulesOf(web("10.88.0.2:80")), rulesOf(web("10.88.0.2:80"))
	remote.Subnets[0].Remote, proxied.Pools[0].ProxyProtocol = true, true
	expect("no port", rulesOf(), "")
	expect("a port", local, `pf drops connections to 8080/tcp with the rule "block drop all": in /etc/pf.conf, add "pass out quick tagged satl"`)
	expect("translated to the gateway", remote, "")
	expect("the anchor passes it", proxied, "")
	m.skip = "\nsatl0 (skip)"
	expect("pf skips the bridge", local, "")
	m.rules = "block drop in quick on vtnet0 all\n" + ourAnchor
	expect("blocked before the anchor", proxied, "move the line")
}

func TestReviewFindsBlockedPortOfRange(t *testing.T) {
	m := newMemory()
	r := open(t, m)
	must(t, r.Apply(t.Context(), rulesOf(udpRange(1000, 100, 5000, 1, "10.88.0.2")...)))
	m.rules = ourAnchor + "block drop out proto udp from any to any port = 5050"
	must(t, r.Review(t.Context()))
	if blocked := r.Blocked(); len(blocked) != 1 || blocked[0].String() != "1050/udp" {
		t.Errorf("blocked: %v", blocked)
	}
	m.rules = ourAnchor
	must(t, r.Review(t.Context()))
	if r.Blocked() != nil || r.Problem() != "" {
		t.Errorf("after the repair: %v, %q", r.Blocked(), r.Problem())
	}
}

func TestChangesDoNotWaitForAReview(t *testing.T) {
	m, many := newMemory(), udpRange(1000, 100, 5000, 1, "10.88.0.2")
	m.rules = ourAnchor + "block drop out proto udp from any to any"
	var r *Redirector
	var searching bool
	r = open(t, m, func(c *Config) {
		c.Run = func(ctx context.Context, c command.Command) (string, error) {
			if searching && strings.Contains(c.String(), "-s Interfaces") {
				searching = false
				if !r.mu.TryLock() {
					t.Fatal("the search holds the lock")
				}
				r.mu.Unlock()
				must(t, r.Apply(ctx, rulesOf(append(many, web("10.88.0.3:80"))...)))
			}
			return m.run(ctx, c)
		}
	})
	must(t, r.Apply(t.Context(), rulesOf(many...)))
	must(t, r.Review(t.Context()))
	searching, m.calls = true, nil
	must(t, r.Review(t.Context()))
	if searching || len(r.Blocked()) != len(many) || len(m.calls) >= len(many) {
		t.Errorf("%d blocked ports after %d calls; the other change was made: %t", len(r.Blocked()), len(m.calls), !searching)
	}
}
