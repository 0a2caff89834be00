// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// In rebootedProject, the servers have no key restart, and exit with 0 when they are stopped. proxy takes longest for that.
const rebootedProject = `name: shop
services:
  db: &server
    image: app:1
    entrypoint: [sh, -c, 'echo +$$0 >>/data/runs; trap "sleep $$1; echo -$$0 >>/data/runs; exit 0" TERM; sleep 3600 & wait']
    command: [db, "0"]
    volumes: ["%s:/data"]
    deploy: {update_config: {monitor: 100ms}}
  migrate: {<<: *server, entrypoint: [sh, -c, "echo migrate >>/data/runs"], depends_on: [db]}
  app:
    <<: *server
    command: [app, "0"]
    depends_on: {db: {condition: service_started}, migrate: {condition: service_completed_successfully}}
  proxy: {<<: *server, command: [proxy, "1"], links: [app]}
`

func TestRebootFollowsPlainDependencies(t *testing.T) {
	harness.Parallel(t)
	d, data := harness.NewSite(t, 1).Nodes[0], harness.ControlDir(t)
	file, runs := filepath.Join(d.Dir, "compose.yaml"), filepath.Join(data, "runs")
	awaitStarts := func() {
		harness.Eventually(t, time.Minute, "all servers have started", func() bool {
			text, err := os.ReadFile(runs)
			return err == nil && strings.Count(string(text), "+") == 3
		})
	}
	harness.WriteFile(t, file, fmt.Sprintf(rebootedProject, data))
	d.ExpectSatl(0, "", "compose -f "+file+" up --resolve-image never")
	awaitStarts()
	harness.WriteFile(t, runs, "")
	d.Shutdown()
	d.Term()
	d.Start()
	awaitStarts()
	expectRuns(t, data, "-proxy -app -db +db +app +proxy")
}
