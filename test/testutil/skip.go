// SPDX-License-Identifier: BSD-2-Clause

package testutil

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

// Privileged reports whether the process is root with the right to mount and to create networks.
// Root in an ordinary container is not.
func Privileged() bool {
	status, err := os.ReadFile("/proc/self/status")
	if runtime.GOOS != "linux" || err != nil {
		return os.Geteuid() == 0
	}
	const needed = 1<<12 | 1<<21 // CAP_NET_ADMIN, CAP_SYS_ADMIN
	var caps uint64
	_, rest, _ := strings.Cut(string(status), "CapEff:")
	_, err = fmt.Sscanf(rest, "%x", &caps)
	return err == nil && caps&needed == needed && os.Geteuid() == 0
}

// Core puts an end-to-end test into make test, instead of make test-long. It does nothing when it
// runs: scripts/tiers finds the call in the source.
func Core(testing.TB) {}

// Slow moves a test from make test to make test-long, and skips it under -short, as
// make test-quick runs it. why says what takes its time.
func Slow(t testing.TB, why string) {
	t.Helper()
	if testing.Short() {
		t.Skip("SKIPPED by -short: " + why)
	}
}

// SkipUnderRace skips the test under the race detector, because of a data race that is
// not ours. why says which.
func SkipUnderRace(t testing.TB, why string) {
	t.Helper()
	info, ok := debug.ReadBuildInfo()
	if ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("SKIPPED by -race: " + why)
	}
}
