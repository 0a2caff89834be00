// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"bytes"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestValidateRefusesWhatAStartWould(t *testing.T) {
	dir, err := os.MkdirTemp("", "satl") // the path of t.TempDir is too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	for _, c := range []struct{ flag, value, refused string }{
		{"listen-addr", "0.0.0.0:99999", "port from 0 to 65535"},
		{"listen-addr", "", "host:port"},
		{"metrics-addr", "127.0.0.1:9323 ", "port from 0 to 65535"},
		{"metrics-addr", "127.0.0.1:-1", "port from 0 to 65535"},
		{"metrics-addr", " 127.0.0.1:9323", "IP address or a name"},
		{"metrics-addr", "127.0.0.256:9323", "IP address or a name"},
		{"metrics-addr", "http://127.0.0.1:9323", "host:port"},
		{"dashboard-addr", "a..b:80", "IP address or a name"},
		{"apps-addr", ":2377", "same port as --listen-addr"},
		{"advertise-addr", "0.0.0.0", "one address"},
		{"advertise-addr", ":2377", "one address"},
		{"advertise-addr", "127.0.0.1:99999", "port from 0 to 65535"},
		{"advertise-addr", "127.0.0.1/8", "IP address or a name"},
		{"network-pool", "127.0.0.0/16", "loopback"},
		{"egress-if", "eth0 ", "one network interface"},
		{"egress-if", "eth0,eth1", "one network interface"},
		{"socket", dir + "/", "not a directory"},
		{"socket", dir + "/state", "must not be --state-dir"},
		{"socket", dir + "/a\x00", "NUL"},
		{"socket", file, "not a socket"},
		{"state-dir", file, "not a directory"},
		{"state-dir", file + "/below", "not a directory"},
		{"runtime", file, "find container runtime"},

		{"metrics-addr", busy.Addr().String(), ""}, // as by the running daemon
		{"metrics-addr", ":0", ""},
		{"metrics-addr", "localhost:9323", ""},
		{"listen-addr", "[::]:2377", ""},
		{"advertise-addr", "::1", ""},
		{"advertise-addr", "eth0.5:2377", ""},
		{"egress-if", "vtnet0", ""},
	} {
		var out, errs bytes.Buffer
		status := run([]string{"validate", "--config", file, "--socket", dir + "/s", "--state-dir", dir + "/state", "--" + c.flag, c.value}, &out, &errs)
		valid := status == exitOK && strings.Contains(out.String(), "is valid")
		refused := status == exitUsage && strings.Contains(errs.String(), "--"+c.flag) && strings.Contains(errs.String(), c.refused)
		if c.refused == "" && !valid || c.refused != "" && !refused {
			t.Errorf("--%s %q: status %d, %s%s, want %q", c.flag, c.value, status, &out, &errs, c.refused)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("validate has created files: %v, %v", left, err)
	}
}
