// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// TestContainerNetworks connects containers of `docker run` to networks and disconnects them, before
// and while they run, and across a restart of the daemon.
func TestContainerNetworks(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	subnet := "172.29." + d.Subnet[strings.IndexByte(d.Subnet, '.')+1:] + ".0/24"
	fixed := strings.TrimSuffix(subnet, "0/24") + "77"
	d.Docker("network", "create", "--subnet", subnet, "cn-fixed")
	d.Docker("network", "create", "cn-auto")
	inside := func(name string, command ...string) string {
		return d.Docker(append([]string{"exec", name}, command...)...)
	}

	// Names, networks and aliases are shown before the first start (case clients-12).
	d.Docker("create", "--name", "cn-web", "-h", "a.ex.org", "--network", "cn-auto", "--network-alias", "www", "app:1", "sleep", "1000")
	d.Docker("network", "connect", "--ip", fixed, "--alias", "site", "cn-fixed", "cn-web")
	networks := harness.Path(d.Inspect("", "cn-web"), "NetworkSettings", "Networks")
	if id, _ := harness.Path(networks, "cn-auto", "NetworkID").(string); id == "" {
		t.Errorf("a created container shows no network: %v", networks)
	}
	d.Docker("start", "cn-web")
	if hosts := inside("cn-web", "cat", "/etc/hosts"); !strings.Contains(hosts, fixed+"\ta.ex.org a") { // case clients-6
		t.Errorf("hosts file without its own names:\n%s", hosts)
	}

	// A running container is connected, and keeps that across a restart.
	d.Docker("run", "-d", "--name", "cn-client", "app:1", "sleep", "1000")
	if out, _, err := d.Try("exec", "cn-client", "nslookup", "site"); err == nil {
		t.Errorf("resolves a name in a network that it is not in:\n%s", out)
	}
	d.Docker("network", "connect", "--link", "cn-web:linked", "cn-fixed", "cn-client")
	for _, name := range []string{"site", "cn-web", "linked", "a.ex.org"} {
		if out, _, _ := d.Try("exec", "cn-client", "nslookup", name); !strings.Contains(out, fixed) {
			t.Errorf("%s does not resolve to %s:\n%s", name, fixed, out)
		}
	}
	inside("cn-client", "ping", "-c", "1", "-W", "5", fixed)
	d.Refused("endpoint with name cn-client already exists in network cn-fixed", "network", "connect", "cn-fixed", "cn-client")
	d.Refused("has active endpoints", "network", "rm", "cn-fixed")
	d.Docker("restart", "-t", "0", "cn-client")
	inside("cn-client", "ping", "-c", "1", "-W", "5", fixed)

	// One that loses its first network continues in the other.
	d.Docker("network", "disconnect", "bridge", "cn-client")
	if harness.OnLinux(t, "reads the routes with ip(8)") {
		if routes := inside("cn-client", "ip", "route"); !strings.Contains(routes, "default via "+strings.TrimSuffix(subnet, "0/24")+"1 ") {
			t.Errorf("no default route in the remaining network:\n%s", routes)
		}
	}
	if out, _, _ := d.Try("exec", "cn-client", "nslookup", "site"); !strings.Contains(out, fixed) {
		t.Errorf("no name server in the remaining network:\n%s", out)
	}
	d.Refused("is not connected to network bridge", "network", "disconnect", "bridge", "cn-client")

	if !harness.OnLinux(t, "jails cannot share the network of a container") {
		return
	}
	// Another container can share the network, and keeps it when its owner is restarted.
	d.Docker("run", "-d", "--name", "cn-shares", "--network", "container:cn-client", "app:1", "sleep", "1000")
	inside("cn-shares", "ping", "-c", "1", "-W", "5", fixed)
	d.Docker("stop", "-t", "0", "cn-client")
	harness.Eventually(t, 20*time.Second, "the stopped container's interface is removed", func() bool {
		return !strings.Contains(inside("cn-shares", "ip", "-4", "-o", "addr"), "eth")
	})
	for _, again := range [][]string{{"start", "cn-client"}, {"restart", "-t", "0", "cn-client"}} {
		d.Docker(again...)
		inside("cn-shares", "ping", "-c", "1", "-W", "5", "site")
	}
	d.Docker("rm", "-f", "cn-client")
	d.Refused("No such container", "restart", "-t", "0", "cn-shares")

	if out := d.Docker("run", "--rm", "--network", "none", "app:1", "ip", "-4", "-o", "addr"); strings.Contains(out, "eth") {
		t.Errorf("network none has an interface:\n%s", out)
	}
	d.Docker("rm", "-f", "cn-web", "cn-shares")
	harness.Eventually(t, 20*time.Second, "the networks are removed", func() bool {
		_, _, err := d.Try("network", "rm", "cn-fixed", "cn-auto")
		return err == nil
	})
}
