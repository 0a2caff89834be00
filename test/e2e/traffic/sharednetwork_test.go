// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// sharingProject writes a project whose service has the project's name, and returns the start of its commands.
func sharingProject(t *testing.T, name, network string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "compose.yaml")
	harness.WriteFile(t, file, fmt.Sprintf(`
services:
  %[1]s:
    image: app:1
    command: /app
    hostname: %[1]s-task
    networks: [shared]
    deploy: {update_config: {monitor: 100ms}}
networks:
  shared: %[2]s
`, name, network))
	return "compose -p " + name + " -f " + file
}

// A proxy that has resolved a name once reaches that service again after its down and up, and never another one.
func TestProxyOutlivesAnotherProject(t *testing.T) {
	for name, c := range map[string]struct{ create, network, vip string }{
		"external overlay": {"network create -d overlay edge", "{name: edge, external: true}", "true"},
		"external bridge":  {"network create edge", "{name: edge, external: true}", "true"},
		"the same name":    {"", "{name: edge}", "false"},
	} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			d := harness.NewSite(t, 1).Nodes[0]
			d.ExpectSatl(0, "", "swarm init")
			d.ExpectSatl(0, "", "swarm update --dns-vip="+c.vip)
			if c.create != "" {
				d.ExpectSatl(0, "", c.create)
			}
			shop, blog, proxy := sharingProject(t, "shop", c.network), sharingProject(t, "blog", c.network), sharingProject(t, "proxy", c.network)
			d.ExpectSatl(0, "", shop+" up -d")
			d.ExpectSatl(0, "", proxy+" up -d")
			client := d.OnlyContainer("proxy_proxy").ID
			// answers reports whether a service's task answers the proxy at an address.
			answers := func(service, addr string) bool {
				out, _, _ := d.Try("exec", client, "timeout", stretchedSeconds(time.Second), "wget", "-qO-", addr)
				return strings.Contains(out, service+"-task")
			}
			await := func(service, addr string) {
				t.Helper()
				harness.Eventually(t, 30*time.Second, service+" answers at "+addr, func() bool { return answers(service, addr) })
			}
			await("shop", "shop")
			learned := []string{d.Docker("exec", client, "/app", "-lookup", "shop"), d.Docker("exec", client, "/app", "-lookup", "tasks.shop")}

			d.ExpectSatl(0, "", shop+" down")
			d.ExpectSatl(0, "", blog+" up -d")
			await("blog", "blog")
			for _, addr := range learned {
				if answers("blog", addr) {
					t.Errorf("blog answers at %s, where the proxy expects shop", addr)
				}
			}
			d.ExpectSatl(0, "", shop+" up -d")
			for _, addr := range learned {
				await("shop", addr)
			}
		})
	}
}

// The project that has created a network leaves it to a container, and removes it when that is gone.
func TestDownKeepsANetworkInUse(t *testing.T) {
	harness.Parallel(t)
	d := harness.NewSite(t, 1).Nodes[0]
	shop := sharingProject(t, "shop", "{name: edge, attachable: true}")
	d.ExpectSatl(0, "", shop+" up -d")
	d.Docker("run", "-d", "--name", "proxy", "--network", "edge", "app:1", "/app")
	d.ExpectSatl(0, "Keeping network edge, which is still used by proxy", shop+" down")
	d.Docker("rm", "-f", "proxy")
	d.ExpectSatl(0, "Removing network edge", shop+" down")
	d.Refused("not found", "network", "inspect", "edge")
}
