// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"satld/internal/model/diskspace"
)

// Hard links hold the space of the reserve and of the previous index here, as a ZFS snapshot would.
func TestRemoveWithoutReserve(t *testing.T) {
	disk := smallDisk(t, "size=3m")
	config := Config{StateDir: filepath.Join(disk, "state")}
	s := open(t, config)
	load(t, s, twoLayers(t))
	if _, err := s.Import(t.Context(), bytes.NewReader(tarOf(t, file{Name: "a", Body: string(noise(1 << 20))})), "big:1", "", "", nil); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"reserve", oldIndexName} {
		if err := os.Link(s.images.path(name), filepath.Join(disk, name)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(disk, "filler"), noise(4<<20), 0o600); !diskspace.IsFull(err) {
		t.Fatal(err)
	}
	if _, _, err := s.Remove(t.Context(), "big:1", false); err != nil {
		t.Fatal(err)
	}
	if saved, err := readIndex(s.images.path(indexName)); err != nil || len(saved.Images) != 1 || !exists(s.images.reserve.path) {
		t.Errorf("the index or the reserve was not written: %+v, %v", saved, err)
	}
	checkTidy(t, s)
}
