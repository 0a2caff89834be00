// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"satld/test/e2e/internal/harness"
)

func zombie(p harness.Proc) bool { return p.State == "Z" }

func removeFile(t *testing.T, dir, name string) {
	t.Helper()
	if err := os.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
}
