// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestInstallOnLinux(t *testing.T) {
	programs, root := t.TempDir(), filepath.Join(t.TempDir(), "a root")
	install := func(prefix, content string) (string, error) {
		for _, name := range []string{"satld", "satl", "satl-init"} {
			if err := os.WriteFile(filepath.Join(programs, name), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		cmd := exec.Command("../install", "linux", programs) //nolint:gosec // a directory of this test
		cmd.Env = append(os.Environ(), "PREFIX="+prefix, "DESTDIR="+root)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	if out, err := install("/opt/satl", "old"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for file, want := range map[string]string{
		"satld-shutdown.service":         "exec /opt/satl/sbin/satld shutdown",
		"wg-quick@.service.d/satld.conf": "\nBefore=satld-shutdown.service\n",
	} {
		if !strings.Contains(read(t, root+"/opt/satl/lib/systemd/system/"+file), want) {
			t.Errorf("%s lacks %q", file, want)
		}
	}
	if unit := read(t, root+"/opt/satl/lib/systemd/system/satld.service"); !strings.Contains(unit, "\nExecStart=/opt/satl/sbin/satld\n") || strings.Contains(unit, "@") {
		t.Errorf("the unit is:\n%s", unit)
	}
	checkManual(t, root+"/opt/satl/share/doc/satld")
	config := root + "/etc/satl/satld.toml"
	if err := os.WriteFile(config, []byte("edited"), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := install("/opt/satl", "new"); err != nil || read(t, config) != "edited" || read(t, root+"/opt/satl/sbin/satl-init") != "new" {
		t.Errorf("an upgrade must replace the programs and keep the configuration: %v: %s", err, out)
	}
	for _, prefix := range []string{"opt", "/a b", "/a|b"} {
		if out, err := install(prefix, ""); err == nil || !strings.Contains(out, "PREFIX must be") {
			t.Errorf("PREFIX=%s: %v: %s", prefix, err, out)
		}
	}
}

// The scripts of the FreeBSD package link docker to satl, but leave Docker's own CLI alone.
func TestDockerLink(t *testing.T) {
	p := build(t)
	docker := filepath.Join(p.stage(), prefix, "bin/docker")
	run := func(script string) {
		t.Helper()
		cmd := exec.Command("sh", "-e")
		cmd.Stdin, cmd.Env = strings.NewReader(script), append(os.Environ(), "PKG_ROOTDIR="+p.stage())
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	run(postInstall)
	if got := read(t, docker); got != "program satl" {
		t.Errorf("docker is %q", got)
	}
	run(preDeinstall)
	if _, err := os.Lstat(docker); err == nil {
		t.Fatal("the link stays")
	}
	if err := os.WriteFile(docker, []byte("the CLI"), 0o600); err != nil {
		t.Fatal(err)
	}
	run(postInstall + preDeinstall)
	if got := read(t, docker); got != "the CLI" {
		t.Errorf("docker is %q", got)
	}
}
