// SPDX-License-Identifier: BSD-2-Clause

package steps

import (
	"os"
	"path/filepath"
	"testing"

	"satld/test/testutil"
)

// A step can set flags on its /etc/hosts, which a killed daemon leaves behind.
func TestNewClearsFlags(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "hosts")
	if err := os.WriteFile(path, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	testutil.SetFileFlag(t, testutil.FileFlags()[0], path)
	if _, err := New(Config{Dir: dir}); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Lstat(path); !os.IsNotExist(err) {
		t.Errorf("the file is left: %v", err)
	}
}
