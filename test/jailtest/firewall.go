// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jailtest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"satld/internal/util/loop"
)

// firewall is the pf.conf of docs/reference/freebsd.md, except that ssh passes on all interfaces. The session
// that runs the tests is already open, and may have no state in pf.
const firewall = `ext_if = %q
tasks = %q
set skip on lo0
nat-anchor "satl/*"
rdr-anchor "satl/*"
no nat tagged satl
no rdr tagged satl
anchor "satl/*"
block all
pass in proto tcp to port ssh no state
pass out proto tcp from port ssh no state
pass out on $ext_if
%s`

// PassTasks are the rules of the manual for the traffic of tasks.
const PassTasks = `pass out tagged satl
pass on ! $ext_if from $tasks
`

// MayLoadPF reports whether the tests may replace pf's main ruleset.
func MayLoadPF() bool { return os.Getenv("SATL_TEST_LOAD_PF") != "" }

// BlockByDefault loads a pf.conf that blocks by default and ends with the given rules, until the test ends.
func BlockByDefault(t testing.TB, uplink, subnet, rules string) {
	t.Helper()
	LoadPF(t, fmt.Sprintf(firewall, uplink, subnet, rules))
}

// LoadPF replaces pf's main ruleset until the test ends.
func LoadPF(t testing.TB, conf string) {
	t.Helper()
	if !MayLoadPF() {
		t.Skip("SKIPPED: replaces pf's rules; allow that with scripts/freebsd-test -D")
	}
	load := func(path string) {
		// pf refuses a load with "Device busy" while satld loads an anchor.
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		var err error
		loop.Until(ctx, 100*time.Millisecond, func() bool {
			_, err = Run("pfctl", "-f", path)
			return err == nil
		})
		Must(t, err)
	}
	path := filepath.Join(t.TempDir(), "pf.conf")
	Must(t, os.WriteFile(path, []byte(conf), 0o600))
	t.Cleanup(func() { load("/etc/pf.conf") })
	load(path)
}
