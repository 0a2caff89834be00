// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"strings"
	"testing"

	"satld/test/e2e/internal/harness"
)

// TestUpdateExitCodes checks the docker client, which takes a rollback for
// success: it exits with 1 after an automatic rollback and with 0 after one
// that the user asked for.
func TestUpdateExitCodes(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Docker("service", "create", "-q", "--no-resolve-image", "--name", "web", "--health-cmd", "test $V != 2", "--health-interval", "1s", "--health-retries", "1",
		"--env", "V=1", "--update-failure-action", "rollback", "--update-monitor", "1s", "--rollback-monitor", "1s", "--update-order", "start-first",
		"--restart-delay", "0s", "app:1")
	d.Docker("service", "update", "-q", "--no-resolve-image", "--env-add", "V=3", "web")
	if out, stderr, err := d.Try("service", "update", "-q", "--no-resolve-image", "--env-add", "V=2", "web"); err == nil || !strings.Contains(stderr, "update rolled back") {
		t.Errorf("update that is rolled back: got %v, want exit status 1 and the reason\n%s%s", err, out, stderr)
	}
	if u := d.Service("web").UpdateStatus; u == nil || u.State != "rollback_completed" || !strings.HasPrefix(u.Message, "update rolled back") {
		t.Errorf("update status is %+v, want rollback_completed with a message", u)
	}
	// Later updates and rollbacks succeed.
	d.Docker("service", "scale", "web=2")
	d.Docker("service", "update", "-q", "--no-resolve-image", "--env-add", "V=4", "web")
	d.Docker("service", "rollback", "-q", "web")
	d.Docker("service", "update", "-q", "--no-resolve-image", "--env-add", "V=5", "web")
	d.Docker("service", "update", "-q", "--rollback", "web")
}
