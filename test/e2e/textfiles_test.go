// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"satld/internal/textfile"
)

func TestBackupsRestore(t *testing.T) {
	t.Parallel()
	d := newDaemon(t)
	backup, file := filepath.Join(d.dir, "backup"), filepath.Join(d.dir, "passphrase")
	restore := func(passphrase string) {
		t.Helper()
		cmd := exec.Command(filepath.Join(bin, "satld"), "restore", backup, "--state-dir", filepath.Join(t.TempDir(), "state"))
		cmd.Stdin = strings.NewReader(passphrase)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("restore with %q: %v: %s", passphrase, err, out)
		}
	}
	d.docker("node", "ls")
	for _, text := range textfile.Encodings("pass wörd\r\n") {
		writeFile(t, file, string(text))
		if out, code := d.satl("swarm", "backup", "--passphrase-file", file, backup); code != 0 || strings.Contains(out, "not encrypted") {
			t.Fatalf("backup with %q: %s", text, out)
		}
		restore(string(text))
		restore("pass wörd\n")
	}
	writeFile(t, file, "word \n")
	if out, _ := d.satl("swarm", "backup", "--passphrase-file", file, backup); !strings.Contains(out, "white space") {
		t.Errorf("no warning about an invisible character: %s", out)
	}
	if out, code := d.satl("swarm", "backup", "--passphrase-file", "", backup); code == 0 {
		t.Errorf("an empty file name is accepted: %s", out)
	}

	plain, stderr, err := d.client(filepath.Join(bin, "satl"), nil, "swarm", "backup", "-")
	if err != nil || !strings.Contains(stderr, "WARNING: the backup is not encrypted") {
		t.Fatalf("without a passphrase: %v: %s", err, stderr)
	}
	writeFile(t, backup, plain)
	restore("")
	get := func() string {
		t.Helper()
		data, err := d.get("/satl/v1/swarm/backup")
		if err != nil {
			t.Fatal(err)
		}
		writeFile(t, backup, string(data))
		return string(data)
	}
	get()
	restore("")
	d.docker("swarm", "update", "--autolock")
	if !strings.HasPrefix(get(), "age-encryption.org") {
		t.Error("not encrypted in spite of autolock")
	}
	restore(d.docker("swarm", "unlock-key", "-q"))
}

func TestBuildFilesInEveryEncoding(t *testing.T) {
	t.Parallel()
	d := newDaemon(t)
	for name, label := range map[string]string{"Dockerfile": `"a b"`, "Satlfile": "a b"} {
		for i, text := range textfile.Encodings("FROM scratch\r\nCOPY . /\r\nLABEL l=" + label + "\r\n") {
			dir := t.TempDir()
			writeFile(t, filepath.Join(dir, name), string(text))
			writeFile(t, filepath.Join(dir, ".dockerignore"), string(textfile.Encodings("private\r\n")[i]))
			writeFile(t, filepath.Join(dir, "private"), "do not copy")
			if out, code := d.satl("build", "-t", "built", dir); code != 0 {
				t.Fatalf("%s %q: %s", name, text, out)
			}
			if got := d.docker("inspect", "-f", "{{json .Config.Labels.l}}", "built"); got != `"a b"` {
				t.Errorf("%s %q: label %s", name, text, got)
			}
			if strings.Contains(d.docker("export", d.docker("create", "built", "none")), "do not copy") {
				t.Errorf(".dockerignore in encoding %d has no effect", i)
			}
		}
	}
}
