// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"bytes"
	"context"
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"

	"satld/internal/util/fault"
	"satld/network"
	"satld/test/nettest"
)

func TestMain(m *testing.M) { nettest.Main(m) }

// A broken bridge is repaired and logged. A lasting failure is logged once.
func TestRepairIsLogged(t *testing.T) {
	nettest.Require(t)
	var out bytes.Buffer
	log := slog.New(slog.NewTextHandler(&out, nil))
	m, err := network.Open(t.Context(), network.Config{StateDir: t.TempDir(), Name: "sr0", Pool: netip.MustParsePrefix("10.88.0.0/16"), Logger: log})
	nettest.Must(t, err)
	t.Cleanup(func() { nettest.Must(t, m.Destroy(context.Background())); _ = m.Close() })
	r := &networkRepair{networks: m, peers: newOverlayPeers(m.SetPeers, m.SetEncryptedPeers, m.UpdatePeers, m.SetFreeBSDHosts, log), changed: func() {}, log: log, failures: new(fault.Streak)}
	replace := func(add bool) {
		t.Helper()
		link, err := netlink.LinkByName("sr0")
		nettest.Must(t, err)
		nettest.Must(t, netlink.LinkDel(link))
		if attrs := netlink.NewLinkAttrs(); add {
			attrs.Name = "sr0"
			nettest.Must(t, netlink.LinkAdd(&netlink.Bridge{LinkAttrs: attrs}))
		}
	}
	replace(false)
	r.pass(t.Context())
	if text := out.String(); r.lastErr != "" || strings.Count(text, "\n") != 1 || !strings.Contains(text, "level=WARN") || !strings.Contains(text, "bridge sr0 of network sr0 was gone") {
		t.Errorf("error %q, log %s", r.lastErr, text)
	}
	out.Reset()
	replace(true) // with another program's bridge
	for range 3 {
		r.pass(t.Context())
	}
	if text := out.String(); r.lastErr == "" || strings.Count(text, "level=ERROR") != 1 {
		t.Errorf("error %q, log %s", r.lastErr, text)
	}
	replace(false)
	out.Reset()
	if r.pass(t.Context()); r.lastErr != "" || strings.Count(out.String(), "level=WARN") != 1 {
		t.Errorf("error %q, log %s", r.lastErr, out.String())
	}
}
