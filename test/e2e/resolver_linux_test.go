// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"strings"
	"testing"
)

// Outside names resolve in a container's search domains, and not in an internal network.
func TestOutsideNames(t *testing.T) {
	t.Parallel()
	d := loaded(t)
	d.docker("network", "create", "--internal", "sealed")
	d.docker("network", "create", "open")
	host, domain, _ := strings.Cut(externalName, ".")
	d.docker("run", "-d", "--name", "asker", "--network", "sealed", "--dns-search", domain, "app:1")
	resolves := func(name string) bool {
		out, _, _ := d.try("exec", "asker", "nslookup", "-type=a", name+".") // with the dot, the client does not search
		return strings.Contains(out, externalAddr)
	}
	if resolves(externalName) || resolves(host) {
		t.Error("a query has left an internal network")
	}
	d.docker("network", "connect", "open", "asker")
	if !resolves(externalName) || !resolves(host) {
		t.Errorf("%s does not resolve in a network with a route out", externalName)
	}
}
