// SPDX-License-Identifier: BSD-2-Clause

package files

import (
	"errors"
	"os"

	"satld/jail"
)

// OpenMountNamespace is not needed here: a jail's mounts are visible on the host.
func OpenMountNamespace(int, string) (*os.File, error) { return nil, errors.ErrUnsupported }

// remountSocket is not needed here: jails mount no sockets.
func remountSocket(int, string, jail.Mount) error { return errors.ErrUnsupported }
