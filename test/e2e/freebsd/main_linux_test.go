// SPDX-License-Identifier: BSD-2-Clause

package freebsd

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"satld/test/nettest"
	"satld/test/testutil"
)

func TestMain(m *testing.M) {
	testutil.SetParallel(2)
	os.Exit(nettest.Run(func() int { return runInMemory(m) }))
}

// runInMemory runs the tests with their temporary files on a tmpfs. Most calls
// of a fake tool write files, and each container's root is a copy of its image.
func runInMemory(m *testing.M) int {
	if !nettest.Inside() {
		return m.Run()
	}
	dir, err := os.MkdirTemp("", "")
	if err == nil {
		err = errors.Join(unix.Mount("tmpfs", dir, "tmpfs", 0, ""), os.Setenv("TMPDIR", dir))
	}
	if err != nil {
		panic(err)
	}
	code := m.Run()
	if err := errors.Join(unix.Unmount(dir, unix.MNT_DETACH), os.Remove(dir)); err != nil {
		panic(err)
	}
	return code
}

// requireTools skips the test, with the reason, if this machine cannot run it.
func requireTools(t *testing.T) {
	t.Helper()
	nettest.Require(t)
	var missing []string
	for _, tool := range []string{"docker", "busybox", "go"} {
		if _, err := exec.LookPath(tool); err != nil {
			missing = append(missing, tool)
		}
	}
	if len(missing) > 0 {
		t.Skip("SKIPPED: not installed: " + strings.Join(missing, ", "))
	}
}

// programs returns the directory of satld and the test server.
var programs = sync.OnceValues(func() (string, error) {
	return testutil.BuildForFake("satld/cmd/satld", "satld/test/e2e/testapp")
})
