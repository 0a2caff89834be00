// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/test/testutil"
)

// CreateChecked creates a service of the test server with a probe.
func (d *Daemon) CreateChecked(name string, more ...string) {
	d.T.Helper()
	d.Docker(slices.Concat([]string{"service", "create", "-d", "--name", name, ProbePath, ProbePort,
		"--health-interval", "1s", "--health-timeout", "10s", "--stop-grace-period", "1s", "--restart-delay", "100ms"}, more, []string{"app:1", "/app"})...)
}

// OnlyContainer returns the only container of a service on this node.
func (d *Daemon) OnlyContainer(service string) container.InspectResponse {
	d.T.Helper()
	ids := strings.Fields(d.Docker("ps", "-q", "--no-trunc", "--filter", "name=^/?"+service+`\.`))
	if len(ids) != 1 {
		d.T.Fatalf("containers of %s on this node: %v, want one", service, ids)
	}
	c, _ := d.FindContainer(ids[0])
	return c
}

// TaskHostname returns the host name of a task, which is the body of its answers.
func TaskHostname(t Task) string { return t.Status.ContainerStatus.ContainerID[:12] }

// UpdateStatus returns a service's UpdateStatus.
func (d *Daemon) UpdateStatus(service string) (state, message string) {
	d.T.Helper()
	data, err := d.Get("/services/" + service)
	if err != nil {
		d.T.Fatal(err)
	}
	var s struct {
		UpdateStatus struct{ State, Message string }
	}
	if err := json.Unmarshal(data, &s); err != nil {
		d.T.Fatal(err)
	}
	return s.UpdateStatus.State, s.UpdateStatus.Message
}

// AwaitUpdate waits until the update of a service has a state, and returns its
// message.
func (d *Daemon) AwaitUpdate(within time.Duration, service, state string) (message string) {
	d.T.Helper()
	var now string
	for start := time.Now(); now != state; time.Sleep(testutil.Stretched(50 * time.Millisecond)) {
		if now, message = d.UpdateStatus(service); now != state && testutil.Expired(start, within) {
			d.T.Fatalf("update of %s is %q (%s), want %q after %v\n%s", service, now, message, state, within, d.Docker("service", "ps", "--no-trunc", service))
		}
	}
	return message
}

// CreateFromText creates a secret or config with the given content.
func (d *Daemon) CreateFromText(kind, name, text string) {
	d.T.Helper()
	if out, stderr, err := d.Client("docker", []byte(text), kind, "create", name, "-"); err != nil {
		d.T.Fatalf("%s create: %v: %s%s", kind, err, out, stderr)
	}
}
