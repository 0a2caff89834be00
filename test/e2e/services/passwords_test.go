// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

func TestPasswordInPlaceOfProgram(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Docker("service", "create", "--detach", "--no-resolve-image", "--name", "dump", "--restart-delay", "1s", "--entrypoint", "PGPASSWORD=hunter2", "app:1", "pg_dump")
	var incidents string
	harness.Eventually(t, time.Minute, "an incident names the mistake", func() bool {
		incidents, _ = d.Satl("incidents", "--format", "json")
		return strings.Contains(incidents, "PGPASSWORD=[masked]")
	})
	status, _ := d.Satl("status", "dump")
	tasks := d.Docker("service", "ps", "--no-trunc", "dump")
	for name, text := range map[string]string{"incidents": incidents, "status": status, "tasks": tasks, "log": d.FullLog()} {
		if strings.Contains(text, "hunter2") {
			t.Errorf("the password is in the %s:\n%s", name, text)
		}
	}
}
