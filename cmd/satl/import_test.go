// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"strings"
	"testing"

	"satld/cmd/satl/internal/daemontest"
)

// `satl import` has two meanings, and refuses flags of the other one.
func TestImportFlags(t *testing.T) {
	t.Parallel()
	d, body := daemontest.Answering(t, map[string]any{"POST /images/create": map[string]string{"status": "sha256:1"}})
	expect(t, d, 0, []string{"sha256:1"}, nil, "import", "-m", "first", "http://example.com/root.tar", "base:1")
	if got := body("POST /images/create"); got != "" {
		t.Errorf("an import of a URL sends the body %q", got)
	}
	for args, want := range map[string]string{
		"--dry-run shop":                            "--dry-run requires --from",
		"--skip volume shop":                        "--skip requires --from",
		"--from unix:///x -m text":                  "--message is for images",
		"--from unix:///x --skip volumes":           "invalid --skip volumes",
		"--from nothing":                            "neither an address",
		"--from unix:///nonexistent/sock --dry-run": "cannot connect to the daemon at unix:///nonexistent/sock",
	} {
		expect(t, d, 1, nil, []string{want}, append([]string{"import"}, strings.Fields(args)...)...)
	}
}
