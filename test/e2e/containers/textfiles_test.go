// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

func TestBackupsRestore(t *testing.T) {
	harness.Parallel(t)
	d := harness.NewDaemon(t)
	backup, file := filepath.Join(d.Dir, "backup"), filepath.Join(d.Dir, "passphrase")
	restore := func(passphrase string) {
		t.Helper()
		cmd := exec.Command(filepath.Join(harness.Bin, "satld"), "restore", backup, "--state-dir", filepath.Join(t.TempDir(), "state"))
		cmd.Stdin = strings.NewReader(passphrase)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("restore with %q: %v: %s", passphrase, err, out)
		}
	}
	d.Docker("node", "ls")
	for _, text := range testutil.Encodings("pass wörd\r\n") {
		harness.WriteFile(t, file, string(text))
		if out, code := d.Satl("swarm", "backup", "--passphrase-file", file, backup); code != 0 || strings.Contains(out, "not encrypted") {
			t.Fatalf("backup with %q: %s", text, out)
		}
		restore(string(text))
		restore("pass wörd\n")
	}
	for _, former := range []string{"pass w\xf6rd\r\n", string(testutil.Encodings("pass wörd\r\n")[2][2:])} { // Windows-1252, and UTF-16 without its mark
		restore(former)
		harness.WriteFile(t, file, former)
		if out, code := d.Satl("swarm", "backup", "--passphrase-file", file, backup); code == 0 || !strings.Contains(out, file+": line 1 ") {
			t.Errorf("backup with %q: %s", former, out)
		}
	}
	harness.WriteFile(t, file, "word \n")
	if out, _ := d.Satl("swarm", "backup", "--passphrase-file", file, backup); !strings.Contains(out, "white space") {
		t.Errorf("no warning about an invisible character: %s", out)
	}
	if out, code := d.Satl("swarm", "backup", "--passphrase-file", "", backup); code == 0 {
		t.Errorf("an empty file name is accepted: %s", out)
	}

	plain, stderr, err := d.Client(filepath.Join(harness.Bin, "satl"), nil, "swarm", "backup", "-")
	if err != nil || !strings.Contains(stderr, "WARNING: the backup is not encrypted") {
		t.Fatalf("without a passphrase: %v: %s", err, stderr)
	}
	harness.WriteFile(t, backup, plain)
	restore("")
	get := func() string {
		t.Helper()
		data, err := d.Get("/satl/v1/swarm/backup")
		if err != nil {
			t.Fatal(err)
		}
		harness.WriteFile(t, backup, string(data))
		return string(data)
	}
	get()
	restore("")
	d.Docker("swarm", "update", "--autolock")
	if !strings.HasPrefix(get(), "age-encryption.org") {
		t.Error("not encrypted in spite of autolock")
	}
	restore(d.Docker("swarm", "unlock-key", "-q"))
}

func TestBuildFilesInEveryEncoding(t *testing.T) {
	harness.Parallel(t)
	d := harness.NewDaemon(t)
	for name, label := range map[string]string{"Dockerfile": `"a b"`, "Satlfile": "a b"} {
		for i, text := range testutil.Encodings("FROM scratch\r\nCOPY . /\r\nLABEL l=" + label + "\r\n") {
			dir := t.TempDir()
			harness.WriteFile(t, filepath.Join(dir, name), string(text))
			harness.WriteFile(t, filepath.Join(dir, ".dockerignore"), string(testutil.Encodings("private\r\n")[i]))
			harness.WriteFile(t, filepath.Join(dir, "private"), "do not copy")
			if out, code := d.Satl("build", "-t", "built", dir); code != 0 {
				t.Fatalf("%s %q: %s", name, text, out)
			}
			if got := d.Docker("inspect", "-f", "{{json .Config.Labels.l}}", "built"); got != `"a b"` {
				t.Errorf("%s %q: label %s", name, text, got)
			}
			if strings.Contains(d.Docker("export", d.Docker("create", "built", "none")), "do not copy") {
				t.Errorf(".dockerignore in encoding %d has no effect", i)
			}
		}
	}
}

// BuildKit would take an ignore file that it cannot read for a missing one, and copy everything.
func TestIgnoreFileThatIsNotUTF8EndsTheBuild(t *testing.T) {
	harness.Parallel(t)
	d := harness.NewDaemon(t)
	for name, text := range map[string]string{".dockerignore": "a\x00\n\x00", ".containerignore": "priv\xe9\n", "Dockerfile.dockerignore": "priv\xe9\n"} {
		dir := t.TempDir()
		harness.WriteFile(t, filepath.Join(dir, "Dockerfile"), "FROM scratch\nCOPY . /\n")
		harness.WriteFile(t, filepath.Join(dir, name), text)
		if out, code := d.Satl("build", dir); code == 0 || !strings.Contains(out, name+": line 1 ") {
			t.Errorf("%s: exit %d: %s", name, code, out)
		}
	}
}
