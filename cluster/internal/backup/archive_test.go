// SPDX-License-Identifier: BSD-2-Clause

package backup

import (
	"archive/tar"
	"bytes"
	"strings"
	"testing"
)

// An archive of a few bytes can describe a file that no memory holds.
func TestSparseFile(t *testing.T) {
	var file bytes.Buffer
	// The writer leaves out records with the real prefix.
	records := map[string]string{"XYZ.sparse.major": "0", "XYZ.sparse.minor": "1", "XYZ.sparse.numblocks": "0", "XYZ.sparse.size": "10000000"}
	if err := tar.NewWriter(&file).WriteHeader(&tar.Header{Name: backupStore, PAXRecords: records}); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(strings.NewReader(strings.ReplaceAll(file.String(), "XYZ.", "GNU."))); err == nil || !strings.Contains(err.Error(), "sparse file") {
		t.Error(err)
	}
}
