// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: the image is made of Debian's packages.

package health

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/healthcheck"
	"satld/test/e2e/internal/harness"
)

// As in Docker's official image, a temporary server without TCP runs the scripts that initialize the database.
func TestTemporaryDatabaseIsNotProbedEarly(t *testing.T) {
	harness.Parallel(t)
	d := loadDisguised(t, harness.PostgresImage, map[string]string{
		"start": `set -e; mkdir /tmp/db; chown web /tmp/db
			su -m web -c 'initdb -N -A trust -U app /tmp/db'
			su -m web -c "postgres -D /tmp/db -k /tmp -c listen_addresses=" &
			until pg_isready -h /tmp; do sleep 0.1; done
			echo temporary; sleep 1
			kill -INT "$(head -1 /tmp/db/postmaster.pid)"; wait
			touch /tmp/initialized
			exec su -m web -c "postgres -D /tmp/db -k /tmp -c 'listen_addresses=*'"`,
		"ask": `[ -e /tmp/initialized ] || touch /tmp/asked-before; exec pg_isready -h /tmp -U app`,
	})
	createWithPreset(d, "db", "/opt/ask", disguisedImage)
	after, failures := firstPass(d, "db")
	id := d.OnlyContainer("db").ID
	if askedBefore := strings.Contains(d.Docker("exec", id, "ls", "/tmp"), "asked-before"); askedBefore && after < healthcheck.MaxStartInterval {
		t.Errorf("it was probed during its initialization, and has passed after %v and %d failures", after, failures)
	}
	harness.Eventually(t, time.Minute, "a temporary server", func() bool { return strings.Contains(d.Docker("logs", id), "temporary") })
}

// migratedProject has a migration that tries its database once, and a worker that never listens.
const migratedProject = `name: shop
services:
  db:
    image: thing:1
    healthcheck: {test: [CMD, /opt/ask], interval: 60s}
    volumes: ["data:/data"]
    deploy: {labels: {satl.preset: %s}}
  migrate:
    image: thing:1
    command: [psql, -h, db, -U, app, template1, -c, "create table t ()"]
    depends_on: {db: {condition: service_healthy}}
  worker:
    image: thing:1
    command: [sleep, "86400"]
    stop_signal: SIGKILL
    restart: always
    healthcheck: {test: [CMD, "true"], interval: 7s}
    depends_on: {migrate: {condition: service_completed_successfully}}
volumes: {data: {}}
`

func TestMigrationWaitsForTheRealServer(t *testing.T) {
	for _, preset := range []string{"none", "production"} {
		t.Run(preset, func(t *testing.T) {
			harness.Parallel(t)
			// The temporary server lasts until a few seconds after it has passed a probe.
			d := loadDisguised(t, harness.PostgresImage, map[string]string{
				"start": `set -e; chown web /data
					su -m web -c 'initdb -N -A trust -U app /data/db'
					echo 'host all all all trust' >>/data/db/pg_hba.conf
					su -m web -c "postgres -D /data/db -k /tmp -c listen_addresses=" &
					until [ -e /tmp/passed ]; do sleep 0.1; done; sleep 3
					kill -INT "$(head -1 /data/db/postmaster.pid)"; wait
					exec su -m web -c "postgres -D /data/db -k /tmp -c 'listen_addresses=*'"`,
				"ask": `pg_isready -h /tmp -U app && touch /tmp/passed`,
			})
			file := filepath.Join(d.Dir, "compose.yaml")
			harness.WriteFile(t, file, fmt.Sprintf(migratedProject, preset))
			if out, code := d.Satl("compose", "-f", file, "up"); code != 0 || slices.ContainsFunc(d.Tasks("shop_migrate"), harness.Failed) {
				t.Fatalf("exit code %d\n%s\n%s", code, out, d.Docker("service", "ps", "--no-trunc", "shop_db", "shop_migrate"))
			}
			d.AwaitHealth(time.Minute, d.OnlyContainer("shop_worker").ID, container.Healthy)
		})
	}
}
