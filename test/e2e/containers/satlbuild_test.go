// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// satl build, with the examples of docs/reference/building.md, and Satlfiles with other clients.
func TestSatlBuild(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	page := harness.ReadTutorial(d, "reference/building.md")
	if out := page.Run("Example", "debian:13", "app:1"); !strings.Contains(out, "\nHello from satld\n") {
		t.Errorf("the first example prints %s", out)
	}
	if out := page.Run("Secrets and keys"); !regexp.MustCompile(`\n *5\n`).MatchString(out) { // FreeBSD's wc pads
		t.Errorf("the example with a secret prints %s", out)
	}
	dir := t.TempDir()
	satlfile := filepath.Join(dir, "Satlfile")

	harness.WriteFile(t, satlfile, "# syntax=docker/dockerfile:1\nFROM app:1\nENV A=$HOME 'x'\nCMD echo \"$A\"\n")
	d.Docker("build", "-q", "-t", "classic:1", "-f", satlfile, dir)
	if out := d.Docker("run", "--rm", "classic:1"); out != "$HOME 'x'" {
		t.Errorf("built by docker, the image prints %s", out)
	}

	for _, args := range [][]string{{"-"}, {"-f", "-", dir}} {
		out, stderr, err := d.Client(filepath.Join(harness.Bin, "satl"), []byte("FROM app:1\nLABEL from=stdin\n"), append([]string{"build", "-q"}, args...)...)
		if err != nil || !strings.HasPrefix(out, "sha256:") || stderr != "" {
			t.Errorf("satl build -q %s: %v, %q, %s", args, err, out, stderr)
		}
	}
	harness.WriteFile(t, satlfile, "FROM scratch\nCOPY Satlfile /copy\n")
	if out, code := d.Satl("build", "-o", filepath.Join(dir, "out"), dir); code != 0 {
		t.Errorf("satl build -o: %s", out)
	}
	if _, err := os.Stat(filepath.Join(dir, "out", "copy")); err != nil {
		t.Error(err)
	}

	type failure struct{ text, line, failing, why string }
	failures := []failure{
		{"FROM app:1\nRUN exit 3\n", "Satlfile:2", ">>> RUN exit 3", "exit code: 3"},
		{"FROM app:1\n\nPKG nginx --config=x\n", "Satlfile:3", ">>> PKG nginx --config=x", `invalid package name "--config=x"`},
		{"FROM app:1\nPKG nginx\nNOSUCH thing\n", "Satlfile:3", ">>> NOSUCH thing", "unknown instruction: NOSUCH"},
	}
	if harness.OnLinux(t, "FreeBSD does not refuse PKG") {
		failures = append(failures, failure{"FROM app:1\nCOPY Satlfile /\nPKG nginx\n", "Satlfile:3", ">>> PKG nginx", "only possible on a FreeBSD node"})
	}
	for _, test := range failures {
		harness.WriteFile(t, satlfile, test.text)
		out, code := d.Satl("build", dir)
		for _, want := range []string{test.line, test.failing, test.why} {
			if code != 1 || !strings.Contains(out, want) {
				t.Errorf("exit code %d, want 1 and %q in\n%s", code, want, out)
			}
		}
	}
	checkNoBuild(t, d)
}

// satl build --push with credentials that nothing stores.
func TestSatlBuildPush(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	name := testutil.PrivateRegistry(t) + "/made:1"
	dir := t.TempDir()
	harness.WriteFile(t, filepath.Join(dir, "Dockerfile"), "FROM app:1\nLABEL a=b\n")
	satl := func(password string, args ...string) error {
		t.Helper()
		_, stderr, err := d.Client(filepath.Join(harness.Bin, "satl"), []byte(password), args...)
		t.Log(stderr)
		return err
	}
	if err := satl("wrong\n", "build", "--push", "-t", name, "-u", "me", "--password-stdin", dir); err == nil {
		t.Error("a wrong password is accepted")
	}
	if err := satl("secret\n", "build", "--push", "-t", name, "-u", "me", "--password-stdin", dir); err != nil {
		t.Error(err)
	}
	if err := satl("", "push", name); err == nil {
		t.Error("the password was stored")
	}
	if err := satl("secret", "pull", name); err == nil {
		t.Error("the password was stored")
	}
	if err := satl("secret", "push", "-u", "me", "--password-stdin", name); err != nil {
		t.Error(err)
	}
}
