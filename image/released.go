// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"errors"

	"satld/internal/zfs"
)

// This file keeps names of release 9a80fcb.

// BusyError means that something cannot be removed while it is mounted or in use.
type BusyError = zfs.BusyError

// IsBusy reports whether err is a BusyError.
func IsBusy(err error) bool { return errors.As(err, new(*BusyError)) }

// CheckDataset returns an error if name cannot be the root dataset.
func CheckDataset(name string) error { return zfs.CheckRoot(name) }
