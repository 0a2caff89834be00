// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"satld/internal/host/finding"
	"satld/test/fakefreebsd/toolkernel"
)

// Conflicts returns the overlaps that Check reports.
func Conflicts(ctx context.Context, cfg Config) ([]Conflict, error) {
	m, err := newManager(&cfg)
	if err != nil {
		return nil, err
	}
	s, err := peekState(cfg)
	if err != nil {
		return nil, err
	}
	l, err := survey(ctx, cfg, m.links, s)
	return l.conflicts(), err
}

// A daemon and a check beside it report the same, and its own bridge is no conflict.
func TestCheckBesideADaemon(t *testing.T) {
	b := newBSD()
	cfg := Config{StateDir: t.TempDir(), Name: DefaultName, Pool: DefaultPool, tools: b.run, kernel: toolkernel.New(b.run), frames: b.frame}
	m, err := Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	if w := finding.Warnings(Check(t.Context(), cfg).Findings...); len(w) > 0 {
		t.Errorf("on a good host: %q", w)
	}
	b.forwarding = false
	if _, err := m.Ensure(t.Context(), Network{ID: "six", Subnet6: LocalSubnet("six")}); err != nil {
		t.Fatal(err)
	}
	beside, own := Check(t.Context(), cfg), m.Check(t.Context(), cfg)
	if !slices.Equal(beside.Findings, own.Findings) || len(finding.Warnings(own.Findings...)) != 2 {
		t.Errorf("without forwarding: %v beside the daemon, %v in it", beside.Findings, own.Findings)
	}
	if want := []netip.Prefix{ownSubnet(DefaultPool), LocalSubnet("six")}; !slices.Equal(beside.Subnets, want) || !slices.Equal(beside.Bridges, []string{"satl0", "sb*"}) {
		t.Errorf("subnets %v, bridges %v", beside.Subnets, beside.Bridges)
	}
	cfg.StateDir = t.TempDir()
	other := Check(t.Context(), cfg).Findings
	if text := strings.Join(finding.Warnings(other...), "\n"); other[0].Severity != finding.Failure || !strings.Contains(text, "--network-pool") || !strings.Contains(text, "--network-name") {
		t.Errorf("for a second daemon: %v", other)
	}
}
