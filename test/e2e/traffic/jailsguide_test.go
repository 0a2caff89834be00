// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"strings"
	"testing"

	"satld/test/e2e/internal/harness"
)

// The files of the guide work on the site's LAN. Its pf.conf is tested in package jails.
func TestGuideForExistingJails(t *testing.T) {
	harness.Parallel(t)
	s := newLANSite(t, 1)
	d := s.Nodes[0]
	page := harness.ReadTutorial(d, "guides/existing-jails.md")
	onSite := []string{
		"ifconfig em0", ": ifconfig", "sysrc", ": sysrc", // the site's interface has another name
		"gateway: 192.0.2.1}", "gateway: 10.77.0.254}", "192.0.2.", "10.77.0.", "bridge0", harness.Parent,
		"image: nginx:1", "image: app:1\n    command: /app\n    deploy: {update_config: {monitor: 1s}}",
	}
	s.AddAlias(0, "10.77.0.21")
	page.Run("A site on an address of the host", onSite...)
	web := s.await("the site answers on the alias", "10.77.0.21", anyAnswer)

	page.Run("A jail with its own address", onSite...)
	s.await("the jail answers at its address", lanWeb, func(host string) bool { return host != web })
	if got := s.MACOf(lanWeb); got != lanWebMAC {
		t.Errorf("the MAC address is %s", got)
	}
	if got := page.Shell("satl compose exec -T media wget -qO- web"); strings.TrimSpace(got) != web {
		t.Errorf("the name web leads to %q, want %q", got, web)
	}
	for title := range page.Sections {
		t.Errorf("the commands of section %q were not tested", title)
	}
}
