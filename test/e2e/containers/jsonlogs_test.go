// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"
	"time"

	"github.com/docker/docker/daemon/logger/jsonfilelog/jsonlog"

	"satld/test/e2e/internal/harness"
)

// With --json-logs, LogPath has what `docker logs` shows, over runs of the container and of the daemon.
func TestJSONLogs(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t, "--json-logs")
	d.Docker("create", "--name", "one", "app:1", "/app", "-help")
	var file string
	for range 2 {
		d.Docker("start", "one")
		d.Docker("wait", "one")
		_, want, err := d.Try("logs", "one")
		if err != nil || want == "" {
			t.Fatalf("logs: %q, %v", want, err)
		}
		file = d.Docker("inspect", "-f", "{{.LogPath}}", "one")
		harness.Eventually(t, 10*time.Second, "the file has the output", func() bool {
			data, err := os.ReadFile(file)
			got := ""
			for line := range bytes.Lines(data) {
				var e jsonlog.JSONLog
				if json.Unmarshal(line, &e) != nil || e.Stream != "stderr" || e.Created.IsZero() {
					return false
				}
				got += e.Log
			}
			return err == nil && got == want
		})
		d.Kill()
		d.Start()
	}
	d.Docker("rm", "one")
	harness.Eventually(t, 10*time.Second, "the file is removed", func() bool {
		_, err := os.Stat(file)
		return os.IsNotExist(err)
	})
	d.Docker("run", "-d", "--name", "other", "--log-driver", "local", "app:1", "/app", "-help")
	if file := d.Docker("inspect", "-f", "{{.LogPath}}", "other"); file != "" {
		t.Errorf("LogPath %s with another driver", file)
	}
}
