// SPDX-License-Identifier: BSD-2-Clause

package volumes

import (
	"path/filepath"
	"strings"
	"testing"

	"satld/test/e2e/internal/harness"
)

const clockProject = `
name: clock
services:
  app:
    image: app:1
    command: [sleep, "1000"]
    stop_signal: SIGKILL
    volumes: ["/etc/localtime:/etc/localtime:ro", "/etc/timezone:/etc/timezone"]
    deploy: {update_config: {monitor: 100ms}}
`

// A bind mount creates none of the operating system's files on a host that lacks them.
func TestHostWithoutTimeZone(t *testing.T) {
	harness.Parallel(t)
	d := harness.NewSite(t, 0).AddNodeWithDisk("/etc")
	const show = "date +%Z; head -c 4 /etc/localtime; echo; cat /etc/timezone"
	expectUTC := func(how, got string) {
		t.Helper()
		if want := "UTC\nTZif\nEtc/UTC"; strings.TrimSpace(got) != want {
			t.Errorf("%s: got %q, want %q", how, got, want)
		}
	}
	out, warnings, err := d.Try("run", "--rm", "-v", "/etc/localtime:/etc/localtime:ro", "-v", "/etc/timezone:/etc/timezone:ro",
		"-v", "/etc/machine-id:/etc/machine-id:ro", "-v", "/etc/app:/config", "app:1", "sh", "-c", show)
	if err != nil || !strings.Contains(warnings, "nothing is mounted at /etc/machine-id") {
		t.Errorf("run: %v: %s", err, warnings)
	}
	expectUTC("run", out)

	file := filepath.Join(t.TempDir(), "compose.yaml")
	harness.WriteFile(t, file, clockProject)
	d.ExpectSatl(0, "", "compose -f "+file+" up")
	expectUTC("a service", d.Docker("exec", d.OnlyContainer("clock_app").ID, "sh", "-c", show))

	if got := d.Docker("run", "--rm", "-v", "/etc:/host:ro", "app:1", "ls", "/host"); got != "app" {
		t.Errorf("the host's /etc has %q, want only the application's directory", got)
	}
}
