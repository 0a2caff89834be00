// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"satld/test/testutil"
)

// bin is the directory of the programs under test.
var bin string

// scratch holds the images that the tests build. It is removed after the run.
var scratch string

// nodesDir holds the state of the nodes of sites, in memory: managers that share one busy disk lose
// their leadership. Single daemons use the disk.
const nodesDir = "/dev/shm"

// skipReason says why this machine cannot run the tests; it is empty if it can.
var skipReason string

func TestMain(m *testing.M) { os.Exit(testMain(m)) }

// testMain builds the programs once and runs the tests in their own network and
// mount namespace.
func testMain(m *testing.M) int {
	if skipReason = unsupported(); skipReason != "" {
		fmt.Fprintf(os.Stderr, "\n*** e2e: SKIPPED: %s ***\n\n", skipReason)
		return m.Run()
	}
	var err error
	if bin, err = testutil.Programs(); err == nil {
		// The first is for the process in the namespaces. With the second, the CLI needs no buildx.
		err = errors.Join(os.Setenv(testutil.ProgramsEnv, bin), os.Setenv("DOCKER_BUILDKIT", "0"))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	testutil.SetParallel(5)
	return onMachine(m.Run)
}

const (
	// uplink is the machine's address besides loopback.
	uplink = "192.0.2.2"
	// uplink6 is its IPv6 address, if the kernel has IPv6.
	uplink6 = "2001:db8::2"
	// externalName is the only name that the machine's resolver knows, and
	// externalAddr its address.
	externalName = "www.elsewhere.test"
	externalAddr = "192.0.2.80"
)

func unsupported() string {
	if runtime.GOOS != "linux" {
		return "these tests run on Linux only"
	}
	if !testutil.Privileged() {
		return "must be root"
	}
	var missing []string
	for _, tool := range []string{"runc", "nft", "docker", "ip", "busybox"} {
		if _, err := exec.LookPath(tool); err != nil {
			missing = append(missing, tool)
		}
	}
	if len(missing) > 0 {
		return "not installed: " + strings.Join(missing, ", ") + " (scripts/debian-setup installs them)"
	}
	return ""
}

func requireTools(t *testing.T) {
	t.Helper()
	if skipReason != "" {
		t.Skip(skipReason)
	}
}
