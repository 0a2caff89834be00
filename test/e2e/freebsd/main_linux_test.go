// SPDX-License-Identifier: BSD-2-Clause

package freebsd

import (
	"os/exec"
	"strings"
	"sync"
	"testing"

	"satld/test/nettest"
	"satld/test/testutil"
)

func TestMain(m *testing.M) {
	testutil.SetParallel(3)
	nettest.Main(m)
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
	return testutil.Build("fakefreebsd", "satld/cmd/satld", "satld/test/e2e/testapp")
})
