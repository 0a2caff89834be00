// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"strings"
	"testing"

	"satld/test/e2e/internal/harness"
)

// Outside names resolve in a container's search domains, and not in an internal network.
func TestOutsideNames(t *testing.T) {
	harness.LinuxOnly(t, harness.NeedsResolver)
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Docker("network", "create", "--internal", "sealed")
	d.Docker("network", "create", "open")
	host, domain, _ := strings.Cut(harness.ExternalName, ".")
	d.Docker("run", "-d", "--name", "asker", "--network", "sealed", "--dns-search", domain, "app:1")
	resolves := func(name string) bool {
		out, _, _ := d.Try("exec", "asker", "nslookup", "-type=a", name+".") // with the dot, the client does not search
		return strings.Contains(out, harness.ExternalAddr)
	}
	if resolves(harness.ExternalName) || resolves(host) {
		t.Error("a query has left an internal network")
	}
	d.Docker("network", "connect", "open", "asker")
	if !resolves(harness.ExternalName) || !resolves(host) {
		t.Errorf("%s does not resolve in a network with a route out", harness.ExternalName)
	}
}
