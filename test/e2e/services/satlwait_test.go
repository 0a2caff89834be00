// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"strings"
	"testing"

	"satld/test/e2e/internal/harness"
)

// satl can bound its wait for a service, and its exit codes are right where
// docker's are not (case api-4).
func TestSatlWaitTimeout(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	out, code := d.Satl("service", "create", "-q", "--no-resolve-image", "--name", "nowhere", "--constraint", "node.labels.is==none", "--wait-timeout", "2s", "app:1")
	if code != 1 || !strings.Contains(out, "continues in the background") {
		t.Errorf("create of a service that cannot be placed: exit %d, want 1: %s", code, out)
	}
	out, code = d.Satl("service", "create", "-q", "--no-resolve-image", "--name", "once", "--restart-condition", "on-failure", "--wait-timeout", "30s", "app:1", "true")
	if code != 0 || !strings.Contains(out, "completed") {
		t.Errorf("create of a service whose task completes: exit %d, want 0: %s", code, out)
	}
	out, code = d.Satl("service", "create", "-q", "--no-resolve-image", "--name", "web", "--health-cmd", "test $V = 1", "--health-interval", "1s", "--health-retries", "1", "--env", "V=1",
		"--update-failure-action", "rollback", "--update-monitor", "1s", "--rollback-monitor", "1s", "--update-order", "start-first", "--restart-max-attempts", "1", "--restart-delay", "0s", "--wait-timeout", "30s", "app:1")
	if code != 0 {
		t.Fatalf("create of a healthy service: exit %d, want 0: %s", code, out)
	}
	out, code = d.Satl("service", "update", "-q", "--env-add", "V=2", "--wait-timeout", "60s", "web")
	if code != 1 || !strings.Contains(out, "rolled back") {
		t.Errorf("update that is rolled back: exit %d, want 1: %s", code, out)
	}
}
