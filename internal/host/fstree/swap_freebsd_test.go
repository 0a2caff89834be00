// SPDX-License-Identifier: BSD-2-Clause

package fstree

import "os"

// swap exchanges two files.
func swap(a, b string) error {
	spare := a + ".spare"
	if err := os.Rename(a, spare); err != nil {
		return err
	}
	if err := os.Rename(b, a); err != nil {
		return err
	}
	return os.Rename(spare, b)
}
