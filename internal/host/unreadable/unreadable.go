// SPDX-License-Identifier: BSD-2-Clause

// Package unreadable describes files of the state directory that the system cannot read, such as on a bad
// sector. Their content may be intact, so satld works without them and deletes nothing that they may refer to.
package unreadable

import (
	"errors"
	"io/fs"
	"slices"
	"syscall"
)

// Is reports whether err says that a file exists and cannot be read. It is false if the process lacks
// descriptors or memory, which says nothing about the file.
func Is(err error) bool {
	others := []error{fs.ErrNotExist, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM}
	return errors.As(err, new(*fs.PathError)) && !slices.ContainsFunc(others, func(other error) bool { return errors.Is(err, other) })
}

// Warning returns the text for `docker info`. err names the file, and effect says what is different meanwhile.
func Warning(err error, effect string) string {
	return err.Error() + ": " + effect + "; repair the file and restart satld"
}
