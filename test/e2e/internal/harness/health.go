// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"satld/test/testutil"
)

// Responders returns the hostnames that answer on a published port with few
// tasks.
func Responders(port int) map[string]bool {
	seen := map[string]bool{}
	for range 6 {
		if body, err := Fetch(fmt.Sprintf("http://127.0.0.1:%d/", port)); err == nil {
			seen[body] = true
		}
	}
	return seen
}

// AwaitResponders waits until exactly these containers answer on a port.
func (d *Daemon) AwaitResponders(what string, port int, ids ...string) {
	d.T.Helper()
	Eventually(d.T, 30*time.Second, what, func() bool {
		seen := Responders(port)
		for _, id := range ids {
			if !seen[id[:12]] {
				return false
			}
		}
		return len(seen) == len(ids)
	})
}

// ContainersBySlot waits until n tasks of a service run, each alone in its slot, and returns their containers
// by slot. `docker service update` can return just before a start-first update stops the old task.
func (d *Daemon) ContainersBySlot(service string, n int) map[int]string {
	d.T.Helper()
	found := map[int]string{}
	Eventually(d.T, 30*time.Second, fmt.Sprintf("%d tasks of service %s run", n, service), func() bool {
		clear(found)
		running := d.Running(service)
		for _, x := range running {
			found[x.Slot] = x.Status.ContainerStatus.ContainerID
		}
		return len(found) == n && len(running) == n
	})
	return found
}

// MakeUnhealthy makes the test server in a container fail its probes.
func (d *Daemon) MakeUnhealthy(id string) { d.T.Helper(); d.Docker("exec", id, "touch", "/tmp/bad") }

// MakeHealthy undoes MakeUnhealthy.
func (d *Daemon) MakeHealthy(id string) { d.T.Helper(); d.Docker("exec", id, "rm", "/tmp/bad") }

// Publishes returns the flags that publish port 80 on a port.
func Publishes(port int) []string { return []string{"-p", fmt.Sprintf("%d:80", port)} }

// CreateProbed creates a service whose probe is configured by container labels,
// given without their prefix satl.health. It is probed every second. args are
// further options, optionally followed by "--", the image and its command.
func (d *Daemon) CreateProbed(name, labels string, args ...string) {
	d.T.Helper()
	argv := []string{"service", "create", "-d", "-q", "--no-resolve-image", "--name", name, "--stop-grace-period", "1s"}
	if !strings.Contains(labels, "profile=") {
		argv = append(argv, "--health-interval", "1s", "--health-timeout", "10s")
	}
	for l := range strings.FieldsSeq(labels) {
		argv = append(argv, "--container-label", "satl.health."+l)
	}
	image := []string{"app:1"}
	for i, a := range args {
		if a == "--" {
			args, image = args[:i], args[i+1:]
			break
		}
	}
	d.Docker(append(append(argv, args...), image...)...)
}

// CountConnections listens on all addresses of the machine and counts the
// connections.
func CountConnections(t *testing.T) (port int, connections *atomic.Int32) {
	t.Helper()
	l, err := net.Listen("tcp4", "0.0.0.0:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	connections = new(atomic.Int32)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			connections.Add(1)
			c.Close()
		}
	}()
	return l.Addr().(*net.TCPAddr).Port, connections
}

// Slack is how much later than planned something may happen on a busy machine.
func Slack() time.Duration { return testutil.Scaled(4 * time.Second) }
