// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"regexp"
	"testing"
	"time"
)

// A task drains for its service's current time, even if the update that replaces it sets that.
func TestDrainLabelOfRunningTask(t *testing.T) {
	t.Parallel()
	d := loaded(t)
	d.docker("service", "create", "-q", "--name", "web", "app:1")
	d.docker("service", "update", "-d", "--force", "--label-add", "satl.traffic.drain=3s", "web")
	draining := regexp.MustCompile(`msg=draining .*for=`)
	eventually(t, 20*time.Second, "the old task drains", func() bool { return draining.MatchString(d.fullLog()) })
}
