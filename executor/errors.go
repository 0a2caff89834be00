// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"fmt"

	cerrdefs "github.com/containerd/errdefs"
)

// The functions below return errors for clients. The type of an error decides its HTTP status.

// notModified reports that a container is already in the requested state: status 304.
func notModified(format string, args ...any) error {
	return cerrdefs.ErrNotModified.WithMessage(fmt.Sprintf(format, args...))
}
