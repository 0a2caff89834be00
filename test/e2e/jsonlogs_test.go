// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"
	"time"

	"github.com/docker/docker/daemon/logger/jsonfilelog/jsonlog"
)

// With --json-logs, LogPath has what `docker logs` shows, over runs of the container and of the daemon.
func TestJSONLogs(t *testing.T) {
	t.Parallel()
	d := loaded(t, "--json-logs")
	d.docker("create", "--name", "one", "app:1", "/app", "-help")
	var file string
	for range 2 {
		d.docker("start", "one")
		d.docker("wait", "one")
		_, want, err := d.try("logs", "one")
		if err != nil || want == "" {
			t.Fatalf("logs: %q, %v", want, err)
		}
		file = d.docker("inspect", "-f", "{{.LogPath}}", "one")
		eventually(t, 10*time.Second, "the file has the output", func() bool {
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
		d.kill()
		d.start()
	}
	d.docker("rm", "one")
	eventually(t, 10*time.Second, "the file is removed", func() bool {
		_, err := os.Stat(file)
		return os.IsNotExist(err)
	})
	d.docker("run", "-d", "--name", "other", "--log-driver", "local", "app:1", "/app", "-help")
	if file := d.docker("inspect", "-f", "{{.LogPath}}", "other"); file != "" {
		t.Errorf("LogPath %s with another driver", file)
	}
}
