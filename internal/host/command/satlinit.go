// SPDX-License-Identifier: BSD-2-Clause

package command

import (
	"os"
	"path/filepath"
)

// FindSatlInit returns the path of satl-init, which is installed beside satld, or "".
func FindSatlInit(self string) string {
	for _, bin := range []string{self, os.Args[0]} {
		if path, err := filepath.EvalSymlinks(bin); err == nil {
			bin = path
		}
		path := filepath.Join(filepath.Dir(bin), "satl-init")
		if st, err := os.Stat(path); err == nil && st.Mode().IsRegular() { //nolint:gosec // the path of this program
			return path
		}
	}
	return ""
}
