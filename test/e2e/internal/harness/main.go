// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"satld/test/testutil"
)

// Bin is the directory of the programs under test.
var Bin string

// Scratch holds the files that the tests of one package build. It is removed after them.
var Scratch string

// SkipReason says why this machine cannot run the tests; it is empty if it can.
var SkipReason string

// Main builds the programs once and runs the tests.
func Main(m *testing.M) int {
	if SkipReason = unsupported(); SkipReason != "" {
		fmt.Fprintf(os.Stderr, "\n*** e2e: SKIPPED: %s ***\n\n", SkipReason)
		return m.Run()
	}
	var err error
	if Bin, err = once("programs", testutil.Programs)(); err == nil {
		// The first is for the process in the namespaces. With the second, the CLI needs no buildx.
		err = errors.Join(os.Setenv(testutil.ProgramsEnv, Bin), os.Setenv("DOCKER_BUILDKIT", "0"))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	testutil.SetParallel(BySystem(5, 2))
	return local.run(m.Run)
}

const (
	// Uplink is the machine's address besides loopback.
	Uplink = "192.0.2.2"
	// Uplink6 is its IPv6 address, if the kernel has IPv6.
	Uplink6 = "2001:db8::2"
	// ExternalName is the only name that the machine's resolver knows.
	ExternalName = "www.elsewhere.test"
	// ExternalAddr is its address.
	ExternalAddr = "192.0.2.80"
)

func unsupported() string {
	if !testutil.Privileged() {
		return "must be root"
	}
	var missing []string
	for _, tool := range local.tools() {
		if _, err := exec.LookPath(tool); err != nil {
			missing = append(missing, tool)
		}
	}
	if len(missing) > 0 {
		return "not installed: " + strings.Join(missing, ", ") + " (make test installs them)"
	}
	return ""
}

// RequireTools skips the test if this machine cannot run it.
func RequireTools(t *testing.T) {
	t.Helper()
	if SkipReason != "" {
		t.Skip(SkipReason)
	}
}
