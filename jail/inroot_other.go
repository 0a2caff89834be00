// SPDX-License-Identifier: BSD-2-Clause

//go:build !linux

package jail

import "os"

// openInRoot opens a file in rootfs for reading. It returns an error for a link that leads out
// of rootfs (os.Root).
func openInRoot(rootfs, name string) (*os.File, error) {
	return os.OpenInRoot(rootfs, name)
}
