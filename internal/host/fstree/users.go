// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"satld/internal/util/fault"
)

// maxUserTable bounds how much is read of /etc/passwd and /etc/group.
const maxUserTable = 4 << 20

// UserTables returns the content of /etc/passwd and /etc/group. A missing file is empty.
func (f *Files) UserTables() (passwd, group []byte, err error) {
	passwd, passwdErr := f.userTable("/etc/passwd")
	group, groupErr := f.userTable("/etc/group")
	return passwd, group, cmp.Or(passwdErr, groupErr)
}

func (f *Files) userTable(name string) ([]byte, error) {
	table, err := f.Open(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case errors.Is(err, errNotRegular):
		return nil, fault.Invalid("%s in the container's root is not a regular file", name)
	case err != nil:
		return nil, fmt.Errorf("open %s in the container's root: %w", name, err)
	}
	defer table.Close()
	return io.ReadAll(io.LimitReader(table, maxUserTable))
}
