// SPDX-License-Identifier: BSD-2-Clause

package importer

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFailedArchiveHasNoEnd(t *testing.T) {
	dir := t.TempDir()
	script := "#!/bin/sh\nhead -c 200000 /dev/zero\necho Permission denied >&2\nexit 2\n"
	if err := os.WriteFile(filepath.Join(dir, "tar"), []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	archive := archiveDirectory(t.Context(), dir)
	defer archive.Close()
	n, err := io.Copy(io.Discard, archive)
	if n > 200000-archiveEnd || err == nil || !strings.Contains(err.Error(), "Permission denied") {
		t.Errorf("read %d bytes, %v", n, err)
	}
}
