// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/test/loadgen"
)

// Three tasks with two workers each get 120 % of what they can do, for a minute.
func TestOverload(t *testing.T) {
	for name, v := range map[string]struct {
		keepAlive int
		command   bool
	}{"new connections": {}, "kept connections": {keepAlive: 200}, "a command as the probe": {command: true}} {
		t.Run(name, func(t *testing.T) {
			m := &mission{daemon: newDaemon(t, asChild)}
			spec := webSpec(missionPort)
			spec.Labels, spec.Mode.Replicated.Replicas = map[string]string{"satl.preset": "production"}, new(uint64(3))
			c := spec.TaskTemplate.ContainerSpec
			c.Command, c.Healthcheck = []string{"/testapp", "-workers=2", fmt.Sprint("-keep-alive=", v.keepAlive > 0)}, nil
			if v.command {
				c.Healthcheck = &container.HealthConfig{Test: probeOf("/health").Test}
			} else {
				c.Labels = map[string]string{"satl.health.http": "/health"}
			}
			m.create(spec)
			m.await("all tasks in the pool", func() bool { return len(m.pool()) == 3 })

			const requests = 864
			report := loadgen.Run(t.Context(), loadgen.Config{
				Addr: fmt.Sprint("127.0.0.1:", missionPort), Path: "/?for=500ms", Every: time.Minute / requests, Most: requests,
				Timeout: time.Minute, KeepAlive: v.keepAlive,
			})
			t.Logf("load: %s", report)
			if len(report.Failures) > 0 {
				t.Error("requests have failed")
			}
			if out, _ := m.satl("status web"); !strings.Contains(out, "overloaded") {
				t.Errorf("the status is:\n%s", out)
			}
			unhealthy := func(id string) bool { return m.inspect(id).State.Health.Status != "healthy" }
			if all, running := m.tasks("web"); all != 3 || len(running) != 3 || slices.ContainsFunc(running, unhealthy) {
				t.Errorf("%d tasks, of which %v run; want the first three, and healthy", all, running)
			}
		})
	}
}
