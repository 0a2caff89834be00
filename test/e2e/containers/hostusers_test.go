// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// runAsNobody runs a host program as an unprivileged user and returns its
// stdout.
func runAsNobody(t *testing.T, stdin []byte, argv ...string) string {
	t.Helper()
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Dir, cmd.Stdin = "/", bytes.NewReader(stdin)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	out, _ := cmd.Output() // the program is expected to fail
	return string(out)
}

// reachableFiles returns the files below the state directory that an
// unprivileged user can name.
func reachableFiles(d *harness.Daemon) string {
	d.T.Helper()
	var paths bytes.Buffer
	err := filepath.WalkDir(d.State, func(path string, _ fs.DirEntry, err error) error {
		if path != d.State && err == nil {
			paths.WriteString(path + "\x00")
		}
		return nil // a file may vanish meanwhile
	})
	if err != nil || paths.Len() == 0 {
		d.T.Fatalf("no files below %s: %v", d.State, err)
	}
	return runAsNobody(d.T, paths.Bytes(), "xargs", "-0", "-n", "500", "ls", "-d")
}

// An unprivileged user of the host reaches no file in the state directory, and
// so cannot run a container's set-uid program (CVE-2021-41091). The container's
// own users are not restricted by that.
func TestHostUsersReachNoState(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	if err := os.Chmod(d.Dir, 0o755); err != nil { // like /var/lib
		t.Fatal(err)
	}
	d.CreateFromText("secret", "password", "the password")
	d.Docker("service", "create", "-q", "--no-resolve-image", "--name", "web", "--user", "65534:65534", "--workdir", "/home/nobody/work",
		"--secret", "password", "--health-cmd", "cat /etc/resolv.conf && test $(id -u) = 65534", "--health-interval", "200ms", "--health-timeout", "20s",
		"--stop-grace-period", "1s", "app:1", "sleep", "100000")
	container := d.Docker("ps", "-q", "--no-trunc")
	root := filepath.Join(d.State, "containers", container, "rootfs")
	// Not busybox's id, which drops its set-uid rights.
	id, err := os.ReadFile("/usr/bin/id")
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(root, "bin/suid")
	if err := errors.Join(os.WriteFile(program, id, 0o755), os.Chmod(program, 0o755|os.ModeSetuid)); err != nil {
		t.Fatal(err)
	}

	check := func(when string) {
		t.Helper()
		if got := runAsNobody(t, nil, program, "-u"); got != "" {
			t.Errorf("%s: an unprivileged host user ran the container's set-uid program as user %s", when, got)
		}
		if got := reachableFiles(d); got != "" {
			t.Errorf("%s: an unprivileged host user can reach:\n%.2000s", when, got)
		}
		for script, want := range map[string]string{
			"id -u; pwd":                             "65534\n/home/nobody/work",
			"/bin/busybox cat /run/secrets/password": "the password",
			"cat /etc/hosts /etc/hostname /etc/resolv.conf >/dev/null && ls / /etc /bin >/dev/null && echo read": "read",
		} {
			for _, user := range []string{"65534:65534", "web"} {
				if user == "web" {
					want = strings.Replace(want, "65534", "1000", 1)
				}
				if got := d.Docker("exec", "-u", user, container, "sh", "-c", script); got != want {
					t.Errorf("%s: %s as %s: %q, want %q", when, script, user, got, want)
				}
			}
		}
		harness.Eventually(t, 20*time.Second, "the container is healthy", func() bool {
			return harness.Path(d.Inspect("container", container), "State", "Health", "Status") == "healthy"
		})
	}
	check("new state directory")

	// Earlier versions left these directories open.
	d.Kill()
	for _, open := range []string{"", "containers", "containers/" + container, "images", "images/layers"} {
		if err := os.Chmod(filepath.Join(d.State, open), 0o711); err != nil {
			t.Fatal(err)
		}
	}
	if got := runAsNobody(t, nil, program, "-u"); strings.TrimSpace(got) != "0" {
		t.Fatalf("with open directories the set-uid program printed %q, want 0: this test detects nothing", got)
	}
	d.Start()
	check("after an upgrade")
}
