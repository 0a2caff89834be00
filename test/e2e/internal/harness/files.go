// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"os"
	"path/filepath"
	"testing"
)

// WriteFile writes a text to a file.
func WriteFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// Touch creates a file in a control directory.
func Touch(t *testing.T, dir, name string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), nil, 0o644); err != nil {
		t.Fatal(err)
	}
}

// ControlDir creates a directory that containers can use through a bind mount.
func ControlDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.Chmod(dir, 0o777); err != nil {
		t.Fatal(err)
	}
	return dir
}
