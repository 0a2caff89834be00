// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// testStopCommand checks that a stop command runs before the signal, as the container's user and with its
// environment, and that it may end the container.
func testStopCommand(t *testing.T, d *harness.Daemon) {
	const app = `trap 'cat /tmp/said; exit' TERM; trap 'exit 7' USR1; echo $$ >/tmp/pid; echo up; while :; do sleep 0.1; done`
	stop := func(name, command string) (logs string) {
		d.Docker("run", "-d", "--name", name, "-u", "1234", "-e", "WORD=bye", "--stop-timeout", "60", "-l", "satl.stop.command="+command, "app:1", "sh", "-c", app)
		harness.Eventually(t, 30*time.Second, "the start of "+name, func() bool { return d.Docker("logs", name) == "up" })
		d.Docker("pause", name)
		d.Docker("stop", name)
		return d.Docker("logs", name)
	}
	if logs := stop("fails", `echo $WORD $(id -u) >/tmp/said; echo sorry; exit 3`); logs != "up\nbye 1234" {
		t.Errorf("the container printed %q", logs)
	}
	stop("quits", `["sh", "-c", "kill -USR1 $(cat /tmp/pid); sleep 600"]`)
	if c, _ := d.FindContainer("quits"); c.State.ExitCode != 7 {
		t.Errorf("the container that its command ends has exit code %d, want 7", c.State.ExitCode)
	}
	harness.Eventually(t, 30*time.Second, "both outcomes in the log", func() bool {
		log := d.FullLog()
		return strings.Contains(log, `err="exit code 3: sorry"`) && strings.Contains(log, "stop command ended with its container")
	})
	d.Refused("satl.stop.command contradicts a stop grace period of 0", "run", "--stop-timeout", "0", "-l", "satl.stop.command=true", "app:1")
	d.Refused("satl.stop.command contradicts a stop grace period of 0", "service", "create", "-d", "--stop-grace-period", "100ms", "--container-label", "satl.stop.command=true", "app:1")
}
