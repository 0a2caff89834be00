// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/api/satl"
	"satld/test/e2e/internal/harness"
)

// The status names a published port that leads nowhere.
func TestStatusOfPublishedPorts(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	for i, c := range [][]string{
		{"wrong", "80", ":3000", "leads to 80, where nothing listens; the task listens on 3000"},
		{"local", "80", "127.0.0.1:80", "leads to 80, where the task listens only on its loopback"},
		{"udp", "80/udp", ":80", "leads to 80/udp, where nothing listens"},
	} {
		d.Docker("service", "create", "-d", "--no-resolve-image", "--stop-grace-period", "1s", "--name", c[0], "-p", fmt.Sprint(d.Port(i), ":", c[1]), "app:1", "/app", "-addr", c[2])
		defer harness.Eventually(t, time.Minute, "the status of "+c[0]+" has the port", func() bool {
			out, _ := d.Satl("status", c[0])
			return strings.Contains(out, c[3]) && strings.Contains(out, "0/1 serving")
		})
	}
}

// The application publishes a port for a feature that is off, and gets its requests from another service.
func TestUnusedPortBehindAProxyIsANote(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	for i, probe := range []string{`{labels: {` + httpProbe + `}}`, `{}`} {
		t.Run(probe, func(t *testing.T) {
			p := newAdviceProject(d.ForTest(t), fmt.Sprint("shop", i), d.Port(i))
			merge(p.file, p.parse(`services: {proxy: {image: "app:1", stop_grace_period: 1s, depends_on: [web], restart: always,
				command: [sh, -c, "while sleep 0.2; do echo $$(/app -probe http://web/); done"]}}`))
			p.set(webDefaults, probe, `{ports: ["PORT:2222"], restart: always}`)
			const note = "other services reach the task on 80"
			if out := p.up(); !strings.Contains(out, note) {
				t.Errorf("the first deploy has no note:\n%s", out)
			}
			p.await("the port is a note", func(d satl.Diagnosis) bool {
				unused := func(n satl.Note) bool { return n.Kind == satl.BehindProxy }
				return d.State == satl.Healthy && slices.ContainsFunc(d.Notes, unused) && !strings.Contains(adviceIn(d), "ports:")
			})
			before, _ := p.compose("logs", "proxy")

			p.set(`{image: "app:2"}`)
			if out := p.up(); strings.Contains(out, note) {
				t.Errorf("the note is repeated:\n%s", out)
			}
			after, _ := p.compose("logs", "proxy")
			for line := range strings.Lines(strings.TrimPrefix(after, before)) {
				if !strings.Contains(line, "200 OK") {
					t.Errorf("a request has failed: %s", line)
				}
			}
		})
	}
}
