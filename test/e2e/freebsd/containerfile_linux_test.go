// SPDX-License-Identifier: BSD-2-Clause

package freebsd

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"satld/test/nettest"
	"satld/test/testutil"
)

// Each client builds a Containerfile and obeys .containerignore, unless there are files with Docker's names.
func TestContainerfile(t *testing.T) {
	t.Parallel()
	r := startHost(t)
	bin, err := testutil.Build("satld/cmd/satl")
	nettest.Must(t, err)
	dir := t.TempDir()
	write := func(name, text string) { nettest.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644)) }
	expect := func(want string, commands ...string) {
		t.Helper()
		for _, line := range commands {
			cmd := exec.Command("sh", "-c", line+" -t made:1") //nolint:gosec // the test's own lines
			cmd.Dir = dir
			cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "DOCKER_HOST=unix://"+r.sock, "SATL_HOST=unix://"+r.sock, "DOCKER_BUILDKIT=0")
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%s: %v\n%s", line, err, out)
			}
			if got := strings.TrimSpace(r.docker("run", "--rm", "made:1")); got != want {
				t.Errorf("%s: the image prints %q, want %q", line, got, want)
			}
		}
	}
	const steps = "FROM app:1\nWORKDIR /src\nCOPY . .\nCMD echo *.txt "
	write("Containerfile", steps+"podman")
	write("a.txt", "")
	write("b.txt", "")
	expect("a.txt b.txt podman", "tar -cf - . | satl build -")

	write(".containerignore", "*\n!a.txt\n")
	expect("a.txt podman", "satl build .", "docker build -f Containerfile .", "tar -cf - . | docker build -")

	write("Containerfile.containerignore", "a.txt\n")
	expect("b.txt podman", "satl build .")

	write("Dockerfile", steps+"docker")
	write(".dockerignore", "a.txt\n")
	expect("b.txt docker", "satl build .", "docker build .")
}
