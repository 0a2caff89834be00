// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"satld/internal/host/command"
	"satld/traffic/redirect"
)

// If a call fails, Apply fails, and the next one writes everything, because the
// contents of the anchors are unknown.
func TestApplyAfterFailure(t *testing.T) {
	m := newMemory()
	r := open(t, m)
	must(t, r.Apply(t.Context(), rulesOf(web("10.88.0.2:80", "10.88.0.3:80"))))
	m.fail = func(line string) error {
		if strings.Contains(line, "-T replace") {
			return fmt.Errorf("%s: exit status 1", line)
		}
		return nil
	}
	if err := r.Apply(t.Context(), rulesOf(web("10.88.0.3:80"))); err == nil {
		t.Error("the failure is not returned")
	}
	m.fail, m.calls = nil, nil
	must(t, r.Apply(t.Context(), rulesOf(web("10.88.0.3:80"))))
	if !slices.Contains(m.calls, "pfctl -a satl/rdr -f -") || !slices.Contains(m.calls, "pfctl -a satl/nat -f -") {
		t.Errorf("calls after the failure: got %v", m.calls)
	}
}

// A pfctl that was killed, or failed because an interface disappeared, leaves the anchor in a
// state that must not block later writes.
func TestLoadAfterKilledPfctl(t *testing.T) {
	m := newMemory()
	r := open(t, m)
	must(t, r.Apply(t.Context(), rulesOf(web("10.88.0.2:80"))))
	gone := 2
	m.fail = func(line string) error {
		if gone--; gone >= 0 && line == "pfctl -a satl/rdr -f -" {
			m.anchors["satl/rdr"].stuck = true
			return &command.Error{Status: 1, Stderr: "pfctl: SIOCGIFGROUP: Device not configured", Err: errors.New("exit status 1")}
		}
		return nil
	}
	want := rulesOf(web("10.88.0.2:80"), redirect.Pool{Port: redirect.Port{Proto: "udp", Published: 53}, Endpoints: ports("10.88.0.2:53")})
	must(t, r.Apply(t.Context(), want))
	if a := m.anchors["satl/rdr"]; !a.stuck || !strings.Contains(a.text, "port 53 tag") || gone > 0 {
		t.Errorf("anchor %+v, %d failures left", a, gone)
	}
	must(t, r.Apply(t.Context(), want))
	if same, err := r.Audit(t.Context()); !same || err != nil {
		t.Errorf("audit: same %t, error %v", same, err)
	}
	must(t, r.Clear(t.Context()))
	if a := m.anchors["satl/rdr"]; a.text != "" || len(a.tables) > 0 {
		t.Errorf("left %+v", a)
	}
	// Syntax errors are returned and not retried.
	m.calls, r.host.group = nil, "BAD"
	if err := r.Apply(t.Context(), rulesOf()); err == nil || !strings.Contains(err.Error(), "syntax error") {
		t.Errorf("Apply with a bad rule: got error %v", err)
	}
}

// If pfctl takes longer than its timeout, writes succeed after a few attempts, and from then
// on at once.
func TestSlowPfctl(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemory()
		takes := time.Duration(0)
		r := open(t, m, func(c *Config) {
			c.Run = func(ctx context.Context, c command.Command) (string, error) {
				if takes > c.Timeout {
					time.Sleep(c.Timeout)
					return "", &command.Error{Command: c, Status: -1, Err: context.DeadlineExceeded}
				}
				time.Sleep(takes)
				return m.run(ctx, c)
			}
		})
		takes = 8 * time.Second
		rules, attempts := rulesOf(web("10.88.0.2:80")), 1
		for ; r.Apply(t.Context(), rules) != nil; attempts++ {
			if attempts > 3 {
				t.Fatalf("pf's rules are never written with a pfctl that takes %v", takes)
			}
		}
		for range 20 {
			must(t, r.Apply(t.Context(), rules))
			if same, err := r.Audit(t.Context()); !same || err != nil {
				t.Fatalf("audit: same %t, error %v", same, err)
			}
			time.Sleep(time.Minute)
		}
	})
}

// An audit that is interrupted, at any of its calls, finds no difference: the next change is
// still written as a change, with the known configuration of the host.
func TestInterruptedAudit(t *testing.T) {
	m := newMemory()
	var cut func() error // in place of the host's interfaces
	r := open(t, m, func(c *Config) {
		c.Uplinks = func(context.Context) ([]string, error) {
			if cut != nil {
				return nil, cut()
			}
			return []string{"vtnet0"}, nil
		}
	})
	some, none := rulesOf(web("10.88.0.2:80")), rulesOf(web())
	must(t, r.Apply(t.Context(), some))
	rdr, nat := m.anchors["satl/rdr"].text, m.anchors["satl/nat"].text
	for range 2 { // the first one also reads the main ruleset
		m.calls = nil
		if same, err := r.Audit(t.Context()); !same || err != nil {
			t.Fatalf("audit: same %t, error %v", same, err)
		}
	}
	steps := len(m.calls)
	if steps < 5 {
		t.Fatalf("the audit made the call %q", m.calls)
	}
	for step := -1; step < steps; step++ { // -1 is the interfaces
		ctx, cancel := context.WithCancel(t.Context())
		broken, n := func() error { cancel(); return ctx.Err() }, 0
		if step < 0 {
			cut = broken
		}
		m.fail = func(string) error {
			if n++; n == step+1 {
				return broken()
			}
			return nil
		}
		if same, err := r.Audit(ctx); same || err == nil {
			t.Fatalf("interrupted at %d: %t, %v", step, same, err)
		}
		cut, m.fail, m.calls = nil, nil, nil
		for _, rules := range []redirect.Rules{none, some} {
			must(t, r.Apply(t.Context(), rules))
		}
		for _, c := range m.calls {
			if strings.Contains(c, "-f") {
				t.Errorf("interrupted at %d: an anchor is loaded for a change of endpoints: %s", step, c)
			}
		}
		if m.anchors["satl/rdr"].text != rdr || m.anchors["satl/nat"].text != nat {
			t.Errorf("interrupted at %d: %s%s", step, m.anchors["satl/rdr"].text, m.anchors["satl/nat"].text)
		}
	}
}
