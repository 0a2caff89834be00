// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"regexp"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// A task drains for its service's current time, even if the update that replaces it sets that.
func TestDrainLabelOfRunningTask(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Docker("service", "create", "-q", "--name", "web", "app:1")
	d.Docker("service", "update", "-d", "--force", "--label-add", "satl.traffic.drain=3s", "web")
	draining := regexp.MustCompile(`msg=draining .*for=`)
	harness.Eventually(t, 20*time.Second, "the old task drains", func() bool { return draining.MatchString(d.FullLog()) })
}
