// SPDX-License-Identifier: BSD-2-Clause

package satld

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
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

// fakeGo is the version in INSTALLED, and can download others unless OFFLINE is set. It stops make at the first build.
const fakeGo = `#!/bin/sh
version=$GOTOOLCHAIN
if [ "$version" = local ]; then
	version=$INSTALLED
elif [ -n "$OFFLINE" ]; then
	exit 1
fi
[ "$1" = env ] && exec echo "$version"
echo "<$1 with $version>" >&2
exit 1
`

func TestPackagesAreBuiltWithAFixedGo(t *testing.T) {
	for _, tool := range []string{"make", "bash"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip("SKIPPED: not installed: " + tool)
		}
	}
	mod, err := os.ReadFile("go.mod")
	if err != nil {
		t.Fatal(err)
	}
	m := regexp.MustCompile(`(?m)^toolchain ((go1\.\d+)\.\d+)$`).FindStringSubmatch(string(mod))
	if m == nil {
		t.Fatal("go.mod pins no toolchain")
	}
	pinned, series := m[1], m[2]
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "go"), []byte(fakeGo), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ installed, offline, want string }{
		{pinned, "yes", "<build with " + pinned + ">"},
		{series + ".100 X:loopvar", "yes", "<build with " + series + ".100"},
		{series + ".0", "", "<build with " + pinned + ">"},
		{series + "rc1", "", "<build with " + pinned + ">"},
		{"go1.100.100", "", "<build with " + pinned + ">"},
		{series + ".0", "yes", "packages need " + pinned},
	} {
		for _, target := range []string{"package", "release"} {
			cmd := exec.Command("make", "-s", target, "GO="+filepath.Join(dir, "go"), "DIST="+dir)
			cmd.Env = append(os.Environ(), "MAKEFLAGS=", "SOURCE_DATE_EPOCH=0", "GOTOOLCHAIN=local", "INSTALLED="+c.installed, "OFFLINE="+c.offline)
			out, _ := cmd.CombinedOutput() // it always fails
			if !strings.Contains(string(out), c.want) || strings.Count(string(out), "<build") != strings.Count(c.want, "<build") {
				t.Errorf("make %s with %+v:\n%s", target, c, out)
			}
		}
	}
}
