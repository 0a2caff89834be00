// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"io"
	"path/filepath"
	"strings"
	"testing"
)

// A dashboard that should have a password never starts without one.
func TestDashboardPasswordIsChecked(t *testing.T) {
	dir := t.TempDir()
	for want, args := range map[string][]string{
		"needs --dashboard-addr":    {writeConfig(t, "pw")},
		"must be an absolute path":  {"password", "--dashboard-addr", "127.0.0.1:0"},
		"no such file or directory": {filepath.Join(dir, "missing"), "--dashboard-addr", "127.0.0.1:0"},
		"the file is empty":         {writeConfig(t, "\n"), "--dashboard-addr", "127.0.0.1:0"},
	} {
		args = append([]string{"--config", writeConfig(t, ""), "--state-dir", dir, "--socket", "/nonexistent/satl.sock", "--" + passwordFlag}, args...)
		if err := subcommands["validate"].run(args, io.Discard, io.Discard); err == nil || !strings.Contains(err.Error(), passwordFlag) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error that names the flag and says %q", err, want)
		}
	}
}
