// SPDX-License-Identifier: BSD-2-Clause

package fstree

import "io/fs"

// Mode returns the mode of a file, and follows links within the root.
func (f *Files) Mode(p string) (fs.FileMode, error) {
	name, err := f.resolve(p, ifMissingFail)
	if err != nil {
		return 0, err
	}
	st, err := f.state(name)
	return fileModeOf(uint32(st.Mode)), err //nolint:unconvert // it has 16 bits on FreeBSD
}
