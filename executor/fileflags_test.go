// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/docker/docker/api/types/container"

	"satld/executor/internal/files"
	"satld/test/testutil"
)

// A container can set flags on its /etc/resolv.conf, which is a file in its directory.
func TestFlagsOfResolvConf(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "id", "resolv.conf")
	if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	testutil.SetFileFlag(t, testutil.FileFlags()[0], path)
	if err := files.Write(dir, files.DNS{}, Record{ID: "id", Config: &container.Config{}, HostConfig: &container.HostConfig{}}, nil); err != nil { // for the next run
		t.Fatal(err)
	}
	testutil.SetFileFlag(t, testutil.FileFlags()[0], path)
	if err := removeDir(dir, "id"); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left: %v, %v", left, err)
	}
}
