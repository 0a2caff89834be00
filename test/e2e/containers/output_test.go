// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// TestOutput checks that the output of containers arrives byte for byte (case clients-7), also that
// of earlier runs, and at a syslog server.
func TestOutput(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	text := func(args ...string) string {
		t.Helper()
		out, stderr, err := d.Try(args...)
		if err != nil {
			t.Fatalf("docker %s: %v: %s", strings.Join(args, " "), err, stderr)
		}
		return out
	}
	if out := text("run", "--name", "bytes", "app:1", "printf", `bar\r\n\000foo`); out != "bar\r\n\x00foo" {
		t.Errorf("run prints %q", out)
	}
	text("start", "-a", "bytes")
	if out := text("logs", "bytes"); out != "bar\r\n\x00foobar\r\n\x00foo" {
		t.Errorf("logs of two runs: %q", out)
	}
	if out := text("logs", "--tail", "1", "bytes"); out != "\x00foo" {
		t.Errorf("the last line: %q", out)
	}

	socket := filepath.Join(t.TempDir(), "log")
	server, err := net.ListenPacket("unixgram", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	text("run", "-d", "--name", "sys", "--log-driver", "syslog", "--log-opt", "syslog-address=unixgram://"+socket,
		"--log-opt", "tag={{.Name}}", "app:1", "sh", "-c", "echo hello; sleep 1000")
	b := make([]byte, 1000)
	_ = server.SetReadDeadline(time.Now().Add(testutil.Scaled(30 * time.Second)))
	n, _, err := server.ReadFrom(b)
	if m := string(b[:n]); err != nil || !strings.HasPrefix(m, "<30>") || !strings.Contains(m, " sys[") || !strings.HasSuffix(m, ": hello\n") {
		t.Errorf("syslog received %q, %v", m, err)
	}
	if out := text("logs", "sys"); out != "hello\n" {
		t.Errorf("logs with driver syslog: %q", out)
	}
	text("run", "--name", "none", "--log-driver", "none", "app:1", "true")
	d.Refused("configured logging driver does not support reading", "logs", "none")
}
