// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/api/satl"
	"satld/test/e2e/internal/harness"
)

// TestIncidents has crashes, a failed deploy and a failed job, without a webhook and with a restart of the daemon.
func TestIncidents(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	await := func(title string) {
		t.Helper()
		harness.Eventually(t, time.Minute, "an incident says "+title, func() bool {
			return slices.ContainsFunc(d.Incidents(), func(in satl.Incident) bool { return strings.HasPrefix(in.Title, title) })
		})
	}
	d.CreateProbed("web", "http=/health http.port=80", "--restart-delay", "100ms", "--update-order", "start-first", "--update-failure-action", "rollback")
	await("deploy of web (revision 1, completed)")
	d.Docker("kill", d.OnlyContainer("web").ID)
	d.Docker("service", "create", "-d", "--name", "backup", "--mode", "replicated-job", "--restart-condition", "none", "--no-resolve-image", "--entrypoint", "/app -unknown", "app:1")
	await("web crashed")
	await("job backup failed")

	d.ExpectSatl(0, "muted:     web, until", "notify mute 2h web")
	d.Kill()
	d.Start()
	harness.Eventually(t, time.Minute, "web serves again", func() bool { return stateOf(d, "web").State == satl.Healthy })
	d.ExpectSatl(0, "notifications about web are muted", "status web")
	d.Docker("service", "update", "-d", "--entrypoint", "/missing", "web")
	await("rollback of web (revision 3, completed)")

	crashes := 0
	for _, in := range d.Incidents() {
		crashes += in.Crashes
	}
	if crashes != 2 {
		t.Errorf("want one crash of web and one of the job: %+v", d.Incidents())
	}
	d.Docker("service", "rm", "web")
	out, _ := d.Satl("incidents", "--since", "7d", "web")
	for _, want := range []string{"crashes with exit code 137", "deploy of web (revision 2, failed)", "/missing"} {
		if !strings.Contains(out, want) || strings.Contains(out, "backup") {
			t.Errorf("want %q, and no other service, in\n%s", want, out)
		}
	}
	d.ExpectSatl(1, `no service, stack or node is named "typo"`, "incidents typo")
	if out, code := d.Satl("notify", "unmute", "web"); code != 0 || strings.Contains(out, "muted") {
		t.Errorf("unmute: %d, %s", code, out)
	}
}

func stateOf(d *harness.Daemon, service string) satl.Diagnosis {
	var s satl.Status
	d.MustCall(http.MethodGet, "/satl/v1/status?service="+service, nil, &s)
	return s.Services[0]
}
