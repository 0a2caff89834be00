// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"satld/test/testutil"
)

// TestDeepArchive extracts a name with many directories. BenchmarkDeepArchive
// shows that the time is linear in their number.
func TestDeepArchive(t *testing.T) {
	needRoot(t)
	dir, deep := testutil.MemDir(t), strings.Repeat("d/", 1500)
	if _, err := Unpack(dir, bytes.NewReader(tarOf(t, file{Name: deep + "f", Body: "x"})), OverlayFormat); err != nil {
		t.Fatal(err)
	}
	if got := content(t, dir, deep, "f"); got != "x" {
		t.Errorf("read %q", got)
	}
	if st, err := os.Stat(filepath.Join(dir, deep)); err != nil || st.Mode().Perm() != 0o755 {
		t.Errorf("the deepest directory: %v, %v; want mode 0755", st, err)
	}
}

func BenchmarkDeepArchive(b *testing.B) {
	for _, depth := range []int{10, 100, 1000} {
		b.Run(fmt.Sprint(depth), func(b *testing.B) {
			archive := tarOf(b, file{Name: strings.Repeat("d/", depth) + "f", Body: "x"})
			for b.Loop() {
				if _, err := Unpack(b.TempDir(), bytes.NewReader(archive), OverlayFormat); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
