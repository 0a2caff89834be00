// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"archive/tar"
	"bytes"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/klauspost/compress/zstd"

	"satld/internal/host/fstree"
)

// TestLayersWithWhiteouts runs the FreeBSD method on Linux: layers that keep the
// archive's .wh. files and are copied over one another.
func TestLayersWithWhiteouts(t *testing.T) {
	needRoot(t)
	tmp, root := t.TempDir(), t.TempDir()
	third := tarOf(t,
		file{Name: "bin", Body: "a file where a directory was"},
		file{Name: "etc/motd/", Kind: tar.TypeDir}, // a directory where a file was
		file{Name: "lib/", Kind: tar.TypeDir},      // a directory where a link was
		file{Name: "lib/x", Body: "x"},
		file{Name: ".wh.var"},
		file{Name: "var/new", Body: "new"}, // deleted and created again
	)
	for i, archive := range [][]byte{baseLayer(t), topLayer(t), third} {
		dir, _, err := unpackLayer(t.Context(), tmp, digestOf(archive), fstree.PlainFormat, bytes.NewReader(archive))
		if err != nil {
			t.Fatal(err)
		}
		if err := fstree.Apply(t.Context(), filepath.Join(dir, layerDiff), root); err != nil {
			t.Fatal(err)
		}
		if i == 1 {
			checkRoot(t, root)
		}
		var again bytes.Buffer
		if err := writeLayer(dir, &again); err != nil || !bytes.Equal(again.Bytes(), archive) {
			t.Errorf("layer %d is written differently from the original: %v", i, err)
		}
	}
	if got := content(t, root, "bin"); got != "a file where a directory was" {
		t.Errorf("bin is %q", got)
	}
	if got := content(t, root, "lib/x"); got != "x" {
		t.Errorf("lib/x is %q", got)
	}
	checkMissing(t, root, "usr/lib/x") // the link's target
	checkMissing(t, root, "var/cache")
	if got := content(t, root, "var/new"); got != "new" {
		t.Errorf("var/new is %q", got)
	}
}

func TestCompressions(t *testing.T) {
	s := open(t, Config{})
	plain := baseLayer(t)
	encoder, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	archives := map[string][]byte{"none": plain, "gzip": gzipped(plain), "zstd": encoder.EncodeAll(plain, nil)}
	for _, program := range []string{"xz", "bzip2"} {
		cmd := exec.Command(program, "-c")
		cmd.Stdin = bytes.NewReader(plain)
		if archives[program], err = cmd.Output(); err != nil {
			t.Logf("SKIPPED: %s: %v", program, err)
			delete(archives, program)
		}
	}
	for name, archive := range archives {
		img, err := s.Import(t.Context(), bytes.NewReader(archive), "", "", "", nil)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if got := img.Config.RootFS.DiffIDs[0].String(); got != digestOf(plain) {
			t.Errorf("%s: layer %s, want %s", name, got, digestOf(plain))
		}
	}
	if want := int64(len("#!suidhelloold") + len("ab")); s.LayersSize() != want {
		t.Errorf("the layers have %d bytes, want one layer of %d", s.LayersSize(), want)
	}
	checkTidy(t, s)
}
