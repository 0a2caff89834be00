// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jail

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// The trace that sets the umask must not disable programs such as su and ping.
func TestHostSetUserID(t *testing.T) {
	n := newNode(t)
	s := n.spec(noReaper)
	var fs unix.Statfs_t
	if err := unix.Statfs(s.Rootfs, &fs); err != nil || fs.Flags&unix.MNT_NOSUID != 0 {
		t.Skipf("SKIPPED: set TMPDIR to a file system without nosuid (%v)", err)
	}
	program, argv := filepath.Join(s.Rootfs, "bin/rootid"), []string{"rootid", "-u"}
	copyProgram(t, "/usr/bin/id", program)
	if err := os.Chmod(program, os.ModeSetuid|0o755); err != nil {
		t.Fatal(err)
	}
	s.User = "web"
	n.start(s)
	if got := n.inside(s.ID, argv...); got != "0\n" {
		t.Errorf("an exec runs as %q", got)
	}
	if _, got, _, err := n.probe(s.ID, time.Minute, argv...); got != "0\n" || err != nil {
		t.Errorf("a probe runs as %q, %v", got, err)
	}
}

func TestHostForbidsTracing(t *testing.T) {
	const setting = "security.bsd.allow_ptrace"
	n := newNode(t)
	defer n.tool("sysctl", strings.TrimSpace(n.tool("sysctl", "-e", setting)))
	n.tool("sysctl", setting+"=0")
	s := n.spec("echo runs; " + noReaper)
	n.start(s)
	n.says(s.ID, "runs")
	n.inside(s.ID, "true")
	if code, _, _, err := n.probe(s.ID, time.Minute, "true"); code != 0 || err != nil {
		t.Errorf("probe: %d, %v", code, err)
	}
}
