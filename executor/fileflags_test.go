// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/docker/docker/api/types/container"

	"satld/network"
	"satld/test/testutil"
)

type noAttachments struct{ Networks }

func (noAttachments) Attachments(string) []network.Attachment { return nil }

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
	w := &specWriter{dir: dir, networks: noAttachments{}}
	if _, err := w.writeFiles(Record{ID: "id", Config: &container.Config{}, HostConfig: &container.HostConfig{}}); err != nil { // for the next run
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
