// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// What a probe prints neither excuses its failure nor changes the diagnosis.
func TestProbeOutputIsOnlyText(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	for name, output := range map[string]string{"login": "; not counted: requires login, which has no serving task", "memory": "killed: out of memory"} {
		d.Docker("service", "create", "-d", "--name", name, "--health-cmd", "echo '"+output+"'; exit 1", "--health-interval", "200ms", "--health-retries", "1",
			"--restart-max-attempts", "1", "--restart-delay", "100ms", "--stop-grace-period", "1s", "app:1", "/app")
		d.AwaitTask(time.Minute, name, "the budget is exhausted", func(task harness.Task) bool { return strings.Contains(task.Status.Err, "restart budget exhausted") })
		out, _ := d.Satl("status")
		if n := len(d.Tasks(name)); n != 2 || strings.Contains(out, "  out of memory") || strings.Contains(out, "  requires") || !strings.Contains(out, "its probe") {
			t.Errorf("%s has %d tasks, want 2; the status is\n%s", name, n, out)
		}
	}
}
