// SPDX-License-Identifier: BSD-2-Clause

package atomicfile

import "os"

// overwriteInPlace does nothing: UFS overwrites data in place anyway, and ZFS never does.
func overwriteInPlace(*os.File) error { return nil }
