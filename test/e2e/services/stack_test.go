// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// A stack with its own network, secret and config converges, does not change
// when it is deployed again, and is removed without leftovers.
func TestStack(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 1)
	d := s.Nodes[0]
	links := func() string { return strings.Join(d.Interfaces(), " ") }
	harness.Eventually(t, 30*time.Second, "the node has the bridge of the ingress network", func() bool { return strings.Contains(links(), " sb") })
	before, mountsBefore := links(), d.Mounts()
	deploy := func() {
		t.Helper()
		d.Docker("stack", "deploy", "-q", "--detach=false", "--resolve-image", "never", "-c", "../../../testdata/compose/shop/compose.yaml", "shop")
	}
	if out, code := d.Satl("stack", "deploy", "--resolve-image", "never", "-c", "../../../testdata/compose/broken/compose.yaml", "broken"); code != 1 ||
		!strings.Contains(out, `nothing was deployed: `) || !strings.Contains(out, `services.web.logging: logger: no log driver named 'carrier-pigeon'`) {
		t.Errorf("satl stack deploy of a broken file: code %d, %s", code, out)
	}
	if left := d.Docker("network", "ls", "--filter", "label=com.docker.stack.namespace", "-q") + d.Docker("secret", "ls", "-q") + d.Docker("service", "ls", "-q"); left != "" {
		t.Errorf("created by satl stack deploy of a broken file: %s", left)
	}
	deploy()
	if got := d.Docker("stack", "ls", "--format", "{{.Name}} {{.Services}}"); got != "shop 2" {
		t.Errorf("stack ls shows %q, want \"shop 2\"", got)
	}
	services := d.Docker("stack", "services", "--format", "{{.Name}} {{.Mode}} {{.Replicas}}", "shop")
	if !strings.Contains(services, "shop_web replicated 2/2") || !strings.Contains(services, "shop_client replicated 1/1") {
		t.Errorf("stack services does not show 2 web and 1 client tasks:\n%s", services)
	}
	ps := d.Docker("stack", "ps", "--format", "{{.Name}} {{.DesiredState}} {{.CurrentState}} {{.Error}}", "shop")
	if strings.Count(ps, "Running Running") != 3 || !strings.Contains(ps, "shop_web.2") || !strings.Contains(ps, "shop_client.1") {
		t.Errorf("stack ps does not show three running tasks:\n%s", ps)
	}
	if network := d.Docker("network", "inspect", "--format", "{{.Driver}} {{.Scope}}", "shop_back"); network != "overlay swarm" {
		t.Errorf("the stack's network is %q, want \"overlay swarm\"", network)
	}
	web := d.Docker("ps", "-q", "--filter", "name=shop_web.1")
	for script, want := range map[string]string{
		"cat /run/secrets/password /etc/key": "c0ffee-passwordc0ffee-password", "cat /etc/page": "hello", "stat -c '%a %u %g' /etc/key": "400 7 8",
	} {
		if got := d.Docker("exec", web, "sh", "-c", script); got != want {
			t.Errorf("%s: %q, want %q", script, got, want)
		}
	}

	// Its tasks see the address of a client on another machine.
	harness.Eventually(t, 10*time.Second, "the stack's published port answers", func() bool { _, err := s.Fetch(s.Addr(0) + ":8080"); return err == nil })
	if got, err := s.Fetch(s.Addr(0) + ":8080/client"); !strings.Contains(got, " 10.77.0.100 ") {
		t.Errorf("a task sees %q, %v; want the client 10.77.0.100", got, err)
	}

	// A second deployment replaces nothing.
	tasks := d.Docker("stack", "ps", "-q", "shop")
	deploy()
	if now := d.Docker("stack", "ps", "-q", "shop"); now != tasks {
		t.Errorf("tasks after the second deployment:\n%s\nbefore:\n%s", now, tasks)
	}

	d.Docker("stack", "rm", "--detach=false", "shop")
	for _, kind := range []string{"service", "secret", "config"} {
		if left := d.Docker(kind, "ls", "-q"); left != "" {
			t.Errorf("objects of kind %s left: %s", kind, left)
		}
	}
	if left := d.Docker("network", "ls", "--filter", "label=com.docker.stack.namespace", "-q"); left != "" {
		t.Errorf("networks left: %s", left)
	}
	if left := d.Docker("stack", "ls"); strings.Contains(left, "shop") {
		t.Errorf("stack ls still shows the stack: %s", left)
	}
	harness.Eventually(t, 30*time.Second, "all containers are removed", func() bool { return d.Docker("ps", "-aq") == "" })
	limit := harness.BySystem(30*time.Second, 2*time.Minute) // a dying jail keeps its root and its interfaces
	harness.Eventually(t, limit, "all mounts are removed", func() bool { return len(d.Mounts()) == len(mountsBefore) })
	harness.Eventually(t, limit, "all links are removed", func() bool { return links() == before })
}
