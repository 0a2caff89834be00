// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"
)

// undoDir has a script for each change of the host that is not yet undone. Jails and datasets outlive an
// interrupted test, so the next run executes the scripts that it finds.
const undoDir = "/var/db/satl-e2e"

var undoCount atomic.Int64

// lockHost waits until no other test process uses the host. Closing the file unlocks it.
func lockHost() (*os.File, error) {
	if err := os.MkdirAll(undoDir, 0o700); err != nil {
		return nil, err
	}
	return os.OpenFile(undoDir, os.O_RDONLY|unix.O_EXLOCK, 0)
}

func recordUndo(script string) (path string, err error) {
	path = filepath.Join(undoDir, fmt.Sprintf("%08d", undoCount.Add(1)))
	return path, os.WriteFile(path, []byte(script), 0o600)
}

// undoAll runs and removes all scripts, newest first.
func undoAll() error {
	scripts, errs := os.ReadDir(undoDir)
	for _, script := range slices.Backward(scripts) {
		path := filepath.Join(undoDir, script.Name())
		_, err := execute("sh", path)
		errs = errors.Join(errs, err, os.Remove(path))
	}
	return errs
}

// undoIfInterrupted leaves a script to the next run, unless the test reaches its end.
func undoIfInterrupted(t *testing.T, script string) {
	t.Helper()
	path, err := recordUndo(script)
	must(t, err)
	t.Cleanup(func() { must(t, os.Remove(path)) })
}

// undoAfter is undoIfInterrupted for a script that also runs at the end of the test.
func undoAfter(t *testing.T, script string) {
	t.Helper()
	undoIfInterrupted(t, script)
	t.Cleanup(func() { mustExecute(t, "sh", "-c", script) })
}

// shellWords quotes words for sh(1).
func shellWords(words ...string) string {
	var quoted []string
	for _, word := range words {
		quoted = append(quoted, "'"+strings.ReplaceAll(word, "'", `'\''`)+"'")
	}
	return strings.Join(quoted, " ")
}
