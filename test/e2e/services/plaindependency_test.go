// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"testing"

	"satld/test/e2e/internal/harness"
)

// A plain dependency only has to start. Here it cannot become healthy before its client runs.
func TestPlainDependencyNeedNotBeHealthy(t *testing.T) {
	harness.Parallel(t)
	p := notingProject{harness.NewSite(t, 1).Nodes[0], harness.ControlDir(t)}
	db := `
  db:
    image: app:1
    volumes: ["` + p.data + `:/data"]
    healthcheck: {test: [CMD, grep, app1, /data/runs], start_period: 1h, start_interval: 100ms}
    deploy: {update_config: {monitor: 100ms}}`
	p.ExpectSatl(0, "", p.up(db, p.service("app", "1", "db: {condition: service_started}"))+" --wait-timeout 5m")
	p.expectJournal("app1 +app1")
}
