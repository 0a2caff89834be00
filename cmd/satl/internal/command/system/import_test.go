// SPDX-License-Identifier: BSD-2-Clause

package system

import (
	"strings"
	"testing"
)

func TestLockImport(t *testing.T) {
	dir := t.TempDir()
	unlock, err := lockImport(dir)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := lockImport(dir); err == nil || !strings.Contains(err.Error(), "another satl import is running") {
		t.Errorf("a second import: %v", err)
	}
	unlock()
	if unlock, err = lockImport(dir); err != nil {
		t.Fatal(err)
	}
	unlock()
}
