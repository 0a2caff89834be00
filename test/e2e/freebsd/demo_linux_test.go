// SPDX-License-Identifier: BSD-2-Clause

package freebsd

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// The demo succeeds although a jail stays dying, and keeps its directory until nothing is left.
func TestDemoEndsWithADyingJail(t *testing.T) {
	t.Parallel()
	r := startHost(t)
	r.Dying(-1)
	r.createWeb("--replicas", "1")
	r.awaitRunning("web", 1)
	r.docker("service", "rm", "web")
	r.eventually("no container is listed", func() bool { return r.docker("ps", "-aq") == "" })
	r.end(syscall.SIGTERM)

	dir := t.TempDir()
	cleanUp := func(flags ...string) (out string, kept bool, err error) {
		const script = `PATH=$0:$PATH exec ../../../scripts/demo-cleanup "$@"`
		cmd := exec.Command("sh", append([]string{"-c", script, must(t, programs), dir}, append(r.flags(), flags...)...)...) //nolint:gosec // our own script
		var printed strings.Builder
		cmd.Env, cmd.Stdout, cmd.Stderr = r.Env(), &printed, &printed
		err = r.ns.Do(cmd.Run)
		_, missing := os.Stat(dir)
		return printed.String(), missing == nil, err
	}
	if out, kept, err := cleanUp(); err != nil || !kept || !strings.Contains(out, "still dying") || !strings.Contains(out, "rm -r "+dir) {
		t.Errorf("with a dying jail: %v, directory kept: %v\n%s", err, kept, out)
	}
	if out, kept, err := cleanUp("--no-such-flag"); err == nil || !kept || !strings.Contains(out, "cleanup failed") {
		t.Errorf("with another failure: %v, directory kept: %v\n%s", err, kept, out)
	}
	r.Bury()
	if out, kept, err := cleanUp(); err != nil || kept {
		t.Errorf("once the jail is gone: %v, directory kept: %v\n%s", err, kept, out)
	}
}
