// SPDX-License-Identifier: BSD-2-Clause

package sockets

import (
	"errors"
	"io/fs"
	"os/exec"
	"slices"
	"syscall"

	"github.com/containerd/errdefs"
)

// permanent are the errors of a container that is gone, and of a host that cannot list sockets at all.
var permanent = []error{errdefs.ErrNotFound, fs.ErrNotExist, fs.ErrPermission, exec.ErrNotFound, errors.ErrUnsupported, syscall.EPROTONOSUPPORT, syscall.EINVAL}

// Transient reports whether a sample has failed in a way that the next one may not, such as by a timeout. That happens
// on a busy host, so callers must not take it for a container without clients.
func Transient(err error) bool {
	return err != nil && !slices.ContainsFunc(permanent, func(p error) bool { return errors.Is(err, p) })
}
