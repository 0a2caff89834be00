// SPDX-License-Identifier: BSD-2-Clause

package satld

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// After su, git refuses a user's clone. The test makes git fail with an empty .git, which needs no second user.
func TestMakeBuildsWhereGitFails(t *testing.T) {
	if _, err := exec.LookPath("make"); err != nil {
		t.Skip("SKIPPED: not installed: make")
	}
	makefile, err := os.ReadFile("Makefile")
	if err != nil {
		t.Fatal(err)
	}
	const program = "package main\nfunc main() {}\n"
	dir := t.TempDir()
	for name, text := range map[string]string{
		"Makefile": string(makefile), "go.mod": "module example\n", ".git/HEAD": "",
		"cmd/satld/main.go": program, "cmd/satl/main.go": program, "cmd/satl-init/main.go": program,
	} {
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.Command("make", "build", "VERSION=1", "BIN=bin")
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOFLAGS=", "MAKEFLAGS=")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
