// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
	"satld/internal/host/finding"
	"satld/test/fakefreebsd/toolkernel"
	"satld/traffic/redirect"
)

func configOf(m *memory) Config {
	return Config{
		Group: "satl01234567g", Run: m.run, Kernel: toolkernel.New,
		Uplinks: func(context.Context) ([]string, error) { return []string{"vtnet0"}, nil },
		Addrs: func() ([]netip.Addr, error) {
			return []netip.Addr{netip.MustParseAddr("192.0.2.1"), front.Gateway()}, nil
		},
	}
}

func open(t interface {
	Helper()
	Fatal(...any)
}, m *memory, change ...func(*Config)) *Redirector {
	t.Helper()
	cfg := configOf(m)
	for _, c := range change {
		c(&cfg)
	}
	r, err := New(context.Background(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func rulesOf(pools ...redirect.Pool) redirect.Rules {
	return redirect.Rules{Pools: pools, Subnets: []redirect.Subnet{front}}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// An anchor is loaded if its text changes, which depends only on ports and networks. Changes
// of endpoints replace the entries of tables, even if none is left.
func TestCalls(t *testing.T) {
	text := func(cs []call, tables []table) string {
		var b strings.Builder
		for _, c := range cs {
			b.WriteString(strings.Join(c.args, " ") + "\n")
		}
		for _, t := range tables {
			b.WriteString(strings.Join(append([]string{t.name}, t.entries...), " ") + "\n")
		}
		return b.String()
	}
	a := rulesOf(web("10.88.0.2:80"))
	where := anchors{nat: "satl/nat", rdr: "satl/rdr"}
	const pool, closed = "satl_p8080_tcp_80", "satl_c8080_tcp"
	for i, c := range []struct {
		old  *contents
		now  contents
		want string
	}{
		{nil, contents{a, here}, "-a satl/nat -f -\n-a satl/rdr -f -\n"},
		{&contents{a, here}, contents{a, here}, ""},
		{&contents{a, here}, contents{rulesOf(web("10.88.0.2:80", "10.88.0.3:80")), here}, pool + " 10.88.0.2 10.88.0.3\n"},
		{&contents{a, here}, contents{rulesOf(web()), here}, closed + " 0.0.0.0/0\n" + pool + "\n"},
		{&contents{rulesOf(web()), here}, contents{a, here}, pool + " 10.88.0.2\n" + closed + "\n"},
		{&contents{a, here}, contents{rulesOf(web("10.88.0.2:81")), here}, "-a satl/rdr -f -\n"}, // another target port
		{&contents{a, here}, contents{rulesOf(), here}, "-a satl/rdr -f -\n"},
		{&contents{a, here}, contents{rulesOf(web("10.88.0.2:80"), redirect.Pool{Port: redirect.Port{Proto: "udp", Published: 53, Target: 53}}), here}, "-a satl/rdr -f -\n"},
		{&contents{a, here}, contents{redirect.Rules{Pools: a.Pools, Subnets: []redirect.Subnet{front, internal}}, here}, "-a satl/nat -f -\n-a satl/rdr -f -\n"},
		{&contents{a, here}, contents{a, hostConfig{group: here.group, uplinks: []string{"em0"}}}, "-a satl/nat -f -\n"},
	} {
		if got := text(where.changes(c.old, c.now)); got != c.want {
			t.Errorf("row %d:\n%swant:\n%s", i, got, c.want)
		}
	}
}

// Case pool-3: after a successful Apply, even if earlier calls have failed,
// the tables have exactly the wanted endpoints.
func TestTablesMatchRules(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newMemory()
		r := open(t, m)
		for range rapid.IntRange(1, 12).Draw(t, "steps") {
			want := someRules.Draw(t, "rules")
			n := rapid.IntRange(0, 4).Draw(t, "fails at") // 0 never
			m.fail = func(line string) error {
				if n--; n == 0 {
					return errors.New(line + ": exit status 1")
				}
				return nil
			}
			err := r.Apply(t.Context(), want)
			m.fail = nil
			if err != nil {
				continue
			}
			fresh := newMemory()
			if err := open(t, fresh).Apply(t.Context(), want); err != nil {
				t.Fatal(err)
			}
			if got, want := m.holds("satl/rdr"), fresh.holds("satl/rdr"); got != want {
				t.Fatalf("holds\n%s\nwant\n%s", got, want)
			}
			if m.anchors["satl/nat"].text != fresh.anchors["satl/nat"].text {
				t.Fatal("another nat")
			}
			if same, err := r.Audit(t.Context()); !same || err != nil {
				t.Fatalf("audit after apply: %t, %v", same, err)
			}
		}
	})
}

// An IPv6 pool is redirected while all of its endpoints have IPv6 addresses.
func TestIPv6PoolFollowsItsEndpoints(t *testing.T) {
	m := newMemory()
	r := open(t, m)
	const empty = "satl_cv6_8080_tcp [::/0]\nsatl_pv6_8080_tcp_80 []"
	dual := []redirect.Subnet{back, back6}
	for i, c := range []struct {
		subnets []redirect.Subnet
		pool    redirect.Pool
		want    string
	}{
		{dual, web(), empty},
		{dual, web("10.88.0.2:80"), "satl_cv6_8080_tcp []"},
		{dual, web("10.88.0.2:80", "[fd00:1::2]:80"), "satl_cv6_8080_tcp []"},
		{dual, web("[fd00:1::2]:80"), "satl_cv6_8080_tcp []\nsatl_pv6_8080_tcp_80 [fd00:1::2]"},
		{dual, web(), empty},
		{dual[:1], web(), ""},
	} {
		c.pool.HostIP = netip.IPv6Unspecified()
		must(t, r.Apply(t.Context(), redirect.Rules{Subnets: c.subnets, Pools: []redirect.Pool{c.pool}}))
		if got := m.holds("satl/rdr"); got != c.want {
			t.Errorf("step %d: tables are\n%s\nwant\n%s", i, got, c.want)
		}
	}
}

// Case pool-5: nothing is written outside our anchors.
func TestOnlyOurAnchorsAreWritten(t *testing.T) {
	m := newMemory()
	r := open(t, m, func(c *Config) { c.Suffix = "b" })
	for i := range 100 {
		p := web("10.88.0.2:80")
		if i%3 == 0 {
			p = web()
		}
		must(t, r.Apply(t.Context(), rulesOf(p)))
		_, err := r.Audit(t.Context())
		must(t, err)
	}
	must(t, r.Cut(t.Context(), []redirect.Flow{{Key: redirect.Key{Proto: "udp", Published: 8080}}}))
	must(t, r.Clear(t.Context()))
	Check(t.Context(), r.cfg, nil)
	reads := []string{"pfctl -s nat", "pfctl -s rules", "pfctl -s info", "pfctl -s Interfaces -v", "pfctl -ss -vv", "sysctl -n net.pf.filter_local"}
	for _, c := range m.calls {
		if !slices.Contains(reads, c) && !strings.HasPrefix(c, "pfctl -a satl/rdr_b ") && !strings.HasPrefix(c, "pfctl -a satl/nat_b ") {
			t.Errorf("outside our anchors: %s", c)
		}
	}
	if len(m.anchors) > 0 {
		t.Errorf("left %v", m.anchors)
	}
}

func TestNewOutlastsATimeout(t *testing.T) {
	m := newMemory()
	m.fail = func(string) error {
		m.fail = nil
		return context.DeadlineExceeded
	}
	open(t, m)
}

func TestNewNeedsAnchorLines(t *testing.T) {
	m := newMemory()
	m.nat, m.rules = "nat-anchor \"satl/*\" all\n", "block all\n"
	_, err := New(t.Context(), configOf(m))
	if err == nil || !strings.Contains(err.Error(), `rdr-anchor "satl/*" and anchor "satl/*" missing`) ||
		!strings.Contains(err.Error(), `nat-anchor "satl/*"; rdr-anchor "satl/*"; no nat tagged satl; no rdr tagged satl; anchor "satl/*"`) {
		t.Errorf("New without anchor lines: got error %v", err)
	}
	m.fail = func(string) error {
		return &command.Error{Status: 1, Stderr: "pfctl: /dev/pf: No such file or directory", Err: errors.New("exit status 1")}
	}
	if _, err := New(t.Context(), configOf(m)); err == nil || !strings.Contains(err.Error(), "pf is not loaded") {
		t.Errorf("New without pf: got error %v", err)
	}
	for _, c := range m.calls {
		if c != "pfctl -s nat" && c != "pfctl -s rules" {
			t.Errorf("called %s", c)
		}
	}
}

// If another program changes rules or tables, the next audit sees it, and the Apply after that
// writes everything.
func TestAudit(t *testing.T) {
	for name, spoil := range map[string]func(m *memory){
		"rules flushed":    func(m *memory) { m.anchors["satl/rdr"].text = "" },
		"all flushed":      func(m *memory) { m.anchors = map[string]*anchor{} },
		"nat flushed":      func(m *memory) { m.anchors["satl/nat"].text = "" },
		"endpoint deleted": func(m *memory) { m.anchors["satl/rdr"].tables["satl_p8080_tcp_80"] = []string{"10.88.0.2"} },
		"endpoint replaced": func(m *memory) {
			m.anchors["satl/rdr"].tables["satl_p8080_tcp_80"] = []string{"10.88.0.2", "10.88.0.9"}
		},
		"closed by another program": func(m *memory) { m.anchors["satl/rdr"].tables["satl_c8080_tcp"] = []string{"0.0.0.0/0"} },
		"constant table killed":     func(m *memory) { delete(m.anchors["satl/nat"].tables, "satl_networks") },
		"table killed":              func(m *memory) { delete(m.anchors["satl/rdr"].tables, "satl_p8080_tcp_80") },
	} {
		m := newMemory()
		r := open(t, m)
		if same, err := r.Audit(t.Context()); !same || err != nil {
			t.Errorf("before the first Apply: %t, %v", same, err)
		}
		rules := rulesOf(web("10.88.0.2:80", "10.88.0.3:80"))
		must(t, r.Apply(t.Context(), rules))
		was, text := m.holds("satl/rdr"), m.anchors["satl/rdr"].text
		if same, err := r.Audit(t.Context()); !same || err != nil {
			t.Errorf("%s: audit before the change: %t, %v", name, same, err)
		}
		spoil(m)
		if same, err := r.Audit(t.Context()); same || err != nil {
			t.Errorf("%s: %t, %v", name, same, err)
		}
		must(t, r.Apply(t.Context(), rules))
		if m.holds("satl/rdr") != was || m.anchors["satl/rdr"].text != text {
			t.Errorf("%s: not repaired", name)
		}
	}
}

func TestAuditIgnoresTablesOfEarlierRules(t *testing.T) {
	m := newMemory()
	r := open(t, m)
	must(t, r.Apply(t.Context(), rulesOf()))
	m.anchors["satl/nat"].tables["satl_x_gone"] = nil
	must(t, r.Apply(t.Context(), rulesOf(web("10.88.0.2:80"))))
	delete(m.anchors["satl/nat"].tables, "satl_x_gone")
	if same, err := r.Audit(t.Context()); !same || err != nil {
		t.Errorf("got %t, %v", same, err)
	}
}

// The periodic Apply of the same rules loads them only if the anchors differ, even without an audit.
func TestRepeatedApply(t *testing.T) {
	m := newMemory()
	r, rules := open(t, m), rulesOf(web("10.88.0.2:80"))
	loads := func() bool {
		m.calls = nil
		must(t, r.Apply(t.Context(), rules))
		return slices.ContainsFunc(m.calls, func(c string) bool { return strings.Contains(c, " -f -") })
	}
	if first, second := loads(), loads(); !first || second {
		t.Errorf("loaded at first: %t, and again: %t", first, second)
	}
	was := m.holds("satl/rdr")
	m.anchors["satl/rdr"].tables["satl_p8080_tcp_80"] = nil
	if !loads() || m.holds("satl/rdr") != was {
		t.Errorf("not repaired: %s", m.holds("satl/rdr"))
	}
}

// The rules follow the host's interfaces. If the main ruleset loses our anchor lines, nothing
// works: this is logged once and reported by Warnings.
func TestAuditAdaptsToHost(t *testing.T) {
	m := newMemory()
	up := []string{"vtnet0"}
	var out bytes.Buffer
	r := open(t, m, func(c *Config) {
		c.Uplinks = func(context.Context) ([]string, error) { return up, nil }
		c.Logger = slog.New(slog.NewTextHandler(&out, nil))
	})
	rules := rulesOf(web("10.88.0.2:80"))
	must(t, r.Apply(t.Context(), rules))
	up = []string{"vtnet0", "wg0"}
	if same, err := r.Audit(t.Context()); !same || err != nil {
		t.Errorf("audit: same %t, error %v", same, err)
	}
	if text := m.anchors["satl/nat"].text; !strings.Contains(text, "nat on wg0 inet from 10.88.0.0/20 to any -> (wg0:0)") {
		t.Errorf("nat rules: got %s", text)
	}
	if w := finding.Warnings(Check(t.Context(), r.cfg, nil)...); len(w) > 0 {
		t.Errorf("warnings: got %v", w)
	}
	m.rules, m.off = "", true
	out.Reset()
	for range 3 {
		if same, err := r.Audit(t.Context()); !same || err != nil {
			t.Errorf("audit: same %t, error %v", same, err)
		}
	}
	if n := strings.Count(out.String(), "level=ERROR"); n != 1 {
		t.Errorf("logged %d times: %s", n, out.String())
	}
	if w := strings.Join(finding.Warnings(Check(t.Context(), r.cfg, nil)...), "; "); !strings.Contains(w, "pf is disabled") || !strings.Contains(w, `anchor "satl/*" missing`) {
		t.Errorf("warnings: got %s", w)
	}
	if got := r.Problem(); !strings.Contains(got, "pf is disabled") {
		t.Errorf("problem: got %q", got)
	}
	m.rules, m.off = "anchor \"satl/*\" all\n", false
	if _, err := r.Audit(t.Context()); err != nil || !strings.Contains(out.String(), "again") {
		t.Errorf("audit: error %v, log %s", err, out.String())
	}
}

// With net.pf.filter_local, pf redirects the host's own connections, unless the operator's
// rules skip lo0.
func TestFiltersLocal(t *testing.T) {
	m := newMemory()
	r := open(t, m)
	for _, c := range []struct {
		sysctl, skip string
		want         bool
	}{{"", "", false}, {"0", "", false}, {"1", "", true}, {"1", " (skip)", false}} {
		if c.sysctl != "" {
			m.sysctl["net.pf.filter_local"] = c.sysctl
		}
		m.skip = c.skip
		if got, err := r.FiltersLocal(t.Context()); got != c.want || err != nil {
			t.Errorf("%+v: %t, %v", c, got, err)
		}
	}
}

// Case pool-9: states are killed by their IDs, as many as the time limit allows.
func TestCut(t *testing.T) {
	m := newMemory()
	r := open(t, m)
	must(t, r.Apply(t.Context(), rulesOf(redirect.Pool{Port: redirect.Port{Proto: "udp", Published: 5300, Target: 53}, Endpoints: ports("10.88.0.3:53")})))
	m.states = "all udp 10.88.0.2:53 (192.0.2.1:5300) <- 192.0.2.9:1 SINGLE:SINGLE\n   id: 7 creatorid: 8\n" +
		"all udp 10.88.0.3:53 (192.0.2.1:5300) <- 192.0.2.9:2 SINGLE:SINGLE\n   id: 9 creatorid: 8\n" +
		"all tcp 192.0.2.1:22 <- 192.0.2.9:3 ESTABLISHED:ESTABLISHED\n   id: a creatorid: 8\n"
	must(t, r.Cut(t.Context(), []redirect.Flow{{Key: redirect.Key{Proto: "udp", Published: 5300}, Keep: ports("10.88.0.3:53")}}))
	if !slices.Equal(m.killed, []string{"7/8"}) {
		t.Errorf("killed %v", m.killed)
	}
	m.calls = nil
	must(t, r.Cut(t.Context(), nil))
	if len(m.calls) > 0 {
		t.Errorf("for a path without a file: %v", m.calls)
	}
}

// After a boot, and after an earlier cleanup, the anchors do not exist.
func TestClear(t *testing.T) {
	m := newMemory()
	r := open(t, m)
	must(t, r.Clear(t.Context()))
	must(t, r.Apply(t.Context(), rulesOf(web("10.88.0.2:80"))))
	broken := errors.New("broken")
	m.fail = func(line string) error {
		if strings.Contains(line, " -F ") {
			return broken
		}
		return nil
	}
	if err := r.Clear(t.Context()); !errors.Is(err, broken) {
		t.Errorf("with rules that stay: got error %v", err)
	}
}

func TestCheckOnly(t *testing.T) {
	m := newMemory()
	m.nat = ""
	r := open(t, m, func(c *Config) { c.CheckOnly = true })
	must(t, r.Apply(t.Context(), rulesOf(web("10.88.0.2:80"))))
	if same, err := r.Audit(t.Context()); !same || err != nil {
		t.Errorf("audit: same %t, error %v", same, err)
	}
	must(t, errors.Join(r.Cut(t.Context(), []redirect.Flow{{Key: redirect.Key{Proto: "udp", Published: 1}}}), r.Clear(t.Context())))
	if len(m.anchors) > 0 || !slices.Contains(m.calls, "pfctl -a satl/rdr -nf -") {
		t.Errorf("anchors %v after calls %v, want none loaded", m.anchors, m.calls)
	}
	if w := strings.Join(finding.Warnings(Check(t.Context(), r.cfg, nil)...), "; "); !strings.Contains(w, "only checked") || !strings.Contains(w, "nat-anchor") {
		t.Errorf("warnings: got %s", w)
	}
	r.cfg.Group = "BAD" // what pfctl refuses is an error
	r.host.group = "BAD"
	if err := r.Apply(t.Context(), rulesOf()); err == nil || !strings.Contains(err.Error(), "syntax error") {
		t.Errorf("Apply with a bad rule: got error %v", err)
	}
}

// The package's message, its sample and our advice must name the same lines.
func TestAdvisedLinesAgree(t *testing.T) {
	for _, name := range []string{"packaging/freebsd/pf.conf.sample", "packaging/freebsd/pkg-message", "docs/guides/install.md"} {
		text, err := os.ReadFile("../" + name)
		must(t, err)
		var lines []string
		for _, m := range regexp.MustCompile(`(?m)^ *((?:\S*anchor|no) .*satl.*)$`).FindAllStringSubmatch(string(text), -1) {
			lines = append(lines, m[1])
		}
		if !slices.Equal(lines, advisedLines) {
			t.Errorf("%s has %q", name, lines)
		}
	}
}

func TestSystemWithoutPF(t *testing.T) {
	none := Config{Kernel: func(command.Runner) bsdsys.Kernel { return nil }}
	if _, err := New(t.Context(), none); !errors.Is(err, errNoPF) {
		t.Errorf("New: %v", err)
	}
	if got := fmt.Sprint(Check(t.Context(), none, nil)); !strings.Contains(got, errNoPF.Error()) {
		t.Errorf("Check: %s", got)
	}
}
