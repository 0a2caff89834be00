// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: adds a table of nftables to a node.

package traffic

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// The host's firewall drops forwarded traffic, as ufw does. The deploy and the status fail until their command has run.
func TestHostFirewall(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 1)
	d := s.Nodes[0]
	d.ExpectSatl(0, "", "swarm init")
	d.ExpectSatl(0, "", "swarm update --dns-vip")
	file := filepath.Join(t.TempDir(), "compose.yaml")
	harness.WriteFile(t, file, `
services:
  web: {image: app:1, command: /app, ports: ["8080:80"], depends_on: [db], deploy: {update_config: {monitor: 100ms}}}
  db: {image: app:1, command: /app, deploy: {update_config: {monitor: 100ms}}}
`)
	up := "compose -p shop -f " + file + " up"
	// expectTraffic checks whether a client reaches web, and web the database.
	expectTraffic := func(passes bool) {
		t.Helper()
		_, siteErr := s.Fetch(s.Addr(0) + ":8080")
		_, _, dbErr := d.Try("exec", d.OnlyContainer("shop_web").ID, "timeout", stretchedSeconds(time.Second), "wget", "-qO-", "db")
		if (siteErr == nil) != passes || (dbErr == nil) != passes {
			t.Fatalf("traffic should pass: %t; the site: %v; the database: %v", passes, siteErr, dbErr)
		}
	}
	awaitReport := func(drops bool) {
		t.Helper()
		harness.Eventually(t, 2*time.Minute, "the node has read the rules", func() bool {
			return strings.Contains(d.Docker("node", "inspect", "self"), "satl.firewall.drops") == drops
		})
	}

	onNode(d, "nft", "table inet filter { chain through { type filter hook forward priority 0; ct state established,related accept; reject; }; }")
	awaitReport(true)
	const fix = `for b in satl0 sb\*; do nft insert rule inet filter through iifname "$b" accept && nft insert rule inet filter through oifname "$b" accept; done`
	out, code := d.Satl(strings.Fields(up + " --atomic")...)
	if code != 1 || !strings.Contains(out, fix) || strings.Count(out, "  blocked  ") != 2 || strings.Contains(out, "rolled back") {
		t.Fatalf("up: exit code %d\n%s", code, out)
	}
	expectTraffic(false)
	d.ExpectSatl(1, fix, "status")
	d.ExpectSatl(1, "drops the connections of other services to it", "status shop_db")
	d.ExpectSatl(0, fix, up+" -d")

	onNode(d, "sh", "-c", fix)
	expectTraffic(true)
	awaitReport(false)
	d.ExpectSatl(0, "unchanged", up)
	d.ExpectSatl(0, "", "status")
}
