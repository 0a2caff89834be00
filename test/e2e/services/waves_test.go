// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// The database has connections for the replicas and one more.
func TestFailedWaveIsTriedOneTaskAtATime(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Docker("network", "create", "-d", "overlay", "back")
	d.ExpectSatl(0, "", "service create -d --no-resolve-image --name db --network back --health-http /health --health-port 80 app:1 /app")
	d.ContainersBySlot("db", 1)
	d.ExpectSatl(0, "", "service create -d --no-resolve-image --name web --network back --replicas 6 "+
		"--health-http /health --health-port 80 app:1 /app -hold http://db/hold?most=7 -delay 2s")
	d.ContainersBySlot("web", 6)

	d.ExpectSatl(0, "", "service update -d --no-resolve-image --image app:2 web")
	harness.Eventually(t, 2*time.Minute, "the update slows down", func() bool {
		_, message := d.UpdateStatus("web")
		return strings.Contains(message, "one task at a time")
	})
	d.AwaitUpdate(2*time.Minute, "web", "completed")
	images := d.Docker("service", "ps", "--filter", "desired-state=running", "--format", "{{.Image}}", "web")
	if strings.Count(images, "app:2") != 6 || strings.Contains(images, "app:1") {
		t.Errorf("these images are left:\n%s", images)
	}
}
