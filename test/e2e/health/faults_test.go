// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

func TestStatusWarnsOfFailingSyslog(t *testing.T) {
	harness.Parallel(t)
	d, socket := harness.Loaded(t), filepath.Join(t.TempDir(), "log")
	d.Docker("service", "create", "-d", "--name", "web", "--no-resolve-image", "--stop-grace-period", "1s", "--log-driver", "syslog",
		"--log-opt", "syslog-address=unixgram://"+socket, "--entrypoint", "sh", "app:1", "-c", "echo hello; sleep 3600")
	warns := func() bool {
		out, _ := d.Satl("status")
		return strings.Contains(out, "cannot send the output of web.1.")
	}
	harness.Eventually(t, 2*time.Minute, "the status warns", warns)
	server, err := net.ListenPacket("unixgram", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	harness.Eventually(t, 2*time.Minute, "the warning ends", func() bool { return !warns() })
}
