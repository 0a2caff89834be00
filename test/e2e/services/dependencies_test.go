// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"satld/test/e2e/internal/harness"
)

// behindSchema is a service that exits until the schema has its version, and a migration that satld is not told of.
// That ends when the service has exited three times.
const behindSchema = `
  migrate:
    image: app:1
    command: [sh, -c, "until [ $$(grep -c early%[1]s /data/runs) -ge 3 ]; do sleep 0.1; done; touch /data/schema%[1]s"]
    restart: on-failure
    volumes: ["%[2]s:/data"]
    deploy: {labels: {satl.preset: production}}
  web:
    image: app:1
    command: [sh, -c, "[ -e /data/schema$$V ] || { echo early$$V >>/data/runs; exit 3; }; %[3]s"]
    environment: {V: "%[1]s"}
    volumes: ["%[2]s:/data", "uploads:/uploads"]
    labels: {satl.health.http: /health, satl.health.port: "80"}
    depends_on: [migrate]
    deploy:
      labels: {satl.preset: production, satl.bind.placement: any} # its notes are no data
      restart_policy: {delay: 500ms, max_attempts: 2}
      update_config: {monitor: 1s}
      rollback_config: {monitor: 1s}
volumes: {uploads: {}}`

func TestServiceOutlastsItsMigration(t *testing.T) {
	harness.Parallel(t)
	p := notingProject{harness.NewSite(t, 1).Nodes[0], harness.ControlDir(t)}
	harness.WriteFile(t, filepath.Join(p.data, "runs"), "")
	up := func(version, then string) string { return p.up(fmt.Sprintf(behindSchema, version, p.data, then)) }

	for _, version := range []string{"1", "2"} {
		out, code := p.Satl(strings.Fields(up(version, "exec /app"))...)
		if code != 0 || regexp.MustCompile(`shop_web (had a failure|is down|is degraded)`).MatchString(out) {
			t.Fatalf("version %s: exit %d, or an excused crash counts as a failure:\n%s", version, code, out)
		}
	}
	expectVersion(p.Daemon, "2", "shop_web")

	// A release that also fails on the new schema is rolled back.
	p.ExpectSatl(1, "rolled back", up("3", "exit 4"))
	expectVersion(p.Daemon, "2", "shop_web")
	if _, err := os.Stat(filepath.Join(p.data, "schema3")); err != nil {
		t.Errorf("the rollback came before the end of the migration: %v", err)
	}
}
