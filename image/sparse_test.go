// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// sparseLayer returns an archive of testdata/sparse. Each has the file holes, with 1.5 MB of "x" at 1 MB
// and "end" at 3 MB of 4 MB, and then the file plain.
func sparseLayer(t *testing.T, name string) []byte {
	t.Helper()
	zip, err := gzip.NewReader(strings.NewReader(content(t, "testdata", "sparse", name+".tar.gz")))
	if err != nil {
		t.Fatal(err)
	}
	archive, err := io.ReadAll(zip)
	if err != nil {
		t.Fatal(err)
	}
	return archive
}

// pushed returns the archive that a push of a layer sends.
func pushed(t *testing.T, s *Store, diffID string) ([]byte, error) {
	t.Helper()
	r, err := (&upload{dir: s.layers.path(diffID), layer: layer{DiffID: diffID}}).Uncompressed()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	return io.ReadAll(r)
}

func TestSparseEntriesKeepTheDigest(t *testing.T) {
	want := make([]byte, 4<<20)
	copy(want[1<<20:], strings.Repeat("x", 3<<19))
	copy(want[3<<20:], "end")
	for _, format := range []string{"gnu", "pax-0.0", "pax-0.1", "pax-1.0", "bsdtar"} {
		t.Run(format, func(t *testing.T) {
			s, archive := open(t, Config{}), sparseLayer(t, format)
			load(t, s, saved(t, "sparse:1", v1.Config{}, archive))
			if content(t, s.layers.path(digestOf(archive)), layerDiff, "holes") != string(want) {
				t.Error("the unpacked file differs")
			}
			if got, err := pushed(t, s, digestOf(archive)); err != nil || !bytes.Equal(got, archive) {
				t.Errorf("a push sends %d bytes with the digest %s, want %d with %s: %v", len(got), digestOf(got), len(archive), digestOf(archive), err)
			}
			var out bytes.Buffer
			if err := s.Save(t.Context(), []string{"sparse:1"}, &out); err != nil || !bytes.Contains(out.Bytes(), archive) {
				t.Errorf("the saved image lacks the original layer: %v", err)
			}
		})
	}
}

// Earlier releases recorded sparse entries with tar-split 0.12, whose records cannot restore them.
func TestOldRecordOfSparseEntries(t *testing.T) {
	s, archive := open(t, Config{}), sparseLayer(t, "gnu")
	load(t, s, saved(t, "sparse:1", v1.Config{}, archive))
	record := content(t, "testdata", "sparse", "gnu.old-record.gz")
	if err := os.WriteFile(filepath.Join(s.layers.path(digestOf(archive)), layerSplit), []byte(record), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := pushed(t, s, digestOf(archive)); err == nil || !strings.Contains(err.Error(), "pull or load them again") {
		t.Errorf("push: %v", err)
	}
}
