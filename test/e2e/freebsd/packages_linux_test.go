// SPDX-License-Identifier: BSD-2-Clause

package freebsd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"satld/test/nettest"
)

// PKG installs packages with the host's pkg, before all other steps.
func TestBuildPackages(t *testing.T) {
	t.Parallel()
	r := startHost(t)
	dir := t.TempDir()
	file := filepath.Join(dir, "Satlfile")
	write := func(text string) { nettest.Must(t, os.WriteFile(file, []byte(text), 0o644)) }

	write("FROM app:1\nCOPY Satlfile /\nRUN /usr/local/bin/greet > /greeting\nPKG greet\nPKG hello\nCMD cat /greeting; /usr/local/bin/hello; find /var | sort\n")
	if out := r.docker("build", "-t", "made:1", "-f", file, dir); !strings.Contains(out, "Installing greet...") || !strings.Contains(out, " : PKG greet hello\n") {
		t.Errorf("the output lacks the step or what pkg says:\n%s", out)
	}
	if got := r.docker("run", "--rm", "made:1"); got != "greet\nhello\n/var\n/var/db\n/var/db/pkg\n/var/run\n/var/run/ld-elf.so.hints" {
		t.Errorf("the image has\n%s", got)
	}
	if out := r.docker("build", "-f", file, dir); strings.Contains(out, "Installing") {
		t.Errorf("an unchanged build installs packages:\n%s", out)
	}

	write("FROM app:1\n\nPKG hello nosuch\n")
	out, err := r.tryDocker("build", "-f", file, dir)
	if err == nil || !strings.Contains(out, "matching 'nosuch'") || !strings.Contains(out, "Satlfile:3") || !strings.Contains(out, "exit code: 1") {
		t.Errorf("an unknown package: got %v, want its line and pkg's message in\n%s", err, out)
	}
}
