// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"

	"satld/internal/host/platform"
	"satld/test/nettest"
)

// A start without a container runtime leaves no interface behind.
func TestMissingRuntime(t *testing.T) {
	nettest.Require(t)
	cfg := defaults(platform.OS)
	cfg.StateDir, cfg.NetworkName, cfg.Runtime = t.TempDir(), "noruntime0", "/nonexistent/runc"
	if _, err := openHost(t.Context(), cfg, slog.New(slog.DiscardHandler), newRedirector); err == nil || !strings.Contains(err.Error(), "--runtime") {
		t.Fatalf("open without a runtime: got error %v", err)
	}
	if link, err := netlink.LinkByName("noruntime0"); err == nil {
		t.Errorf("left behind: %v", link.Attrs().Name)
	}
}
