// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: the image is made of Debian's packages.

package health

import (
	"strings"
	"testing"
	"time"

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
