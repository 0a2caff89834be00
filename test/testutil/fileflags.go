// SPDX-License-Identifier: BSD-2-Clause

package testutil

import (
	"os/exec"
	"runtime"
	"testing"
)

// FileFlags returns the flags of this system that keep root from deleting a file. The first one
// makes it immutable.
func FileFlags() []string {
	if runtime.GOOS == "linux" {
		return []string{"i", "a"}
	}
	return []string{"schg", "sappnd", "sunlnk", "uchg", "uappnd", "uunlnk"}
}

// SetFileFlag sets one of FileFlags until the test ends. It skips the test without root, and if the
// file system does not have the flag.
func SetFileFlag(t testing.TB, flag string, paths ...string) {
	t.Helper()
	if !Privileged() {
		t.Skip("SKIPPED: file flags need root")
	}
	set, unset := []string{"chflags", "-h", flag}, []string{"chflags", "-h", "0"}
	if runtime.GOOS == "linux" {
		set, unset = []string{"chattr", "+" + flag}, []string{"chattr", "-" + flag}
	}
	t.Cleanup(func() {
		_ = exec.Command(unset[0], append(unset[1:], paths...)...).Run() // fails for deleted files
	})
	if out, err := exec.Command(set[0], append(set[1:], paths...)...).CombinedOutput(); err != nil {
		t.Skipf("SKIPPED: cannot set the file flag %s: %v: %s", flag, err, out)
	}
}
