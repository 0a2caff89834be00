// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"bytes"
	"errors"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// ReadXattrs returns the extended attributes of an open file or directory, which include its ACL on
// Linux. It leaves out those that belong to the system on FreeBSD, or say how btrfs stores the file.
func ReadXattrs(file *os.File) (map[string][]byte, error) {
	fd := int(file.Fd())
	n, err := listXattrs(fd, nil)
	if errors.Is(err, unix.ENOTSUP) || errors.Is(err, unix.EPERM) || err == nil && n == 0 {
		return nil, nil
	}
	names := make([]byte, n+4096) // more may appear
	if err == nil {
		n, err = listXattrs(fd, names)
	}
	if err != nil {
		return nil, &os.PathError{Op: "list extended attributes of", Path: file.Name(), Err: err}
	}
	all := make(map[string][]byte)
	for _, name := range xattrNames(names[:n]) {
		if strings.HasPrefix(name, "btrfs.") {
			continue
		}
		// FreeBSD has no limit for values, and truncates them without an error.
		n, err := unix.Fgetxattr(fd, name, nil)
		value := make([]byte, max(n, 0)+4096) // it may grow
		if err == nil {
			n, err = unix.Fgetxattr(fd, name, value)
		}
		if errors.Is(err, errNoXattr) { // removed meanwhile
			continue
		}
		if err != nil {
			return nil, &os.PathError{Op: "read extended attribute " + name + " of", Path: file.Name(), Err: err}
		}
		all[name] = bytes.Clone(value[:n])
	}
	return all, nil
}

// WriteXattrs makes the extended attributes of an open file equal to want. Those that the file system
// does not support are an error if strict is set, and skipped otherwise.
func WriteXattrs(file *os.File, want map[string][]byte, strict bool) error {
	has, err := ReadXattrs(file) // such as an ACL that it got from its directory
	if err != nil {
		return err
	}
	return changeXattrs(file, has, want, strict)
}

func changeXattrs(file *os.File, has, want map[string][]byte, strict bool) error {
	check := func(err error, op, name string) error {
		if err == nil || !strict && (errors.Is(err, unix.ENOTSUP) || errors.Is(err, unix.EPERM)) {
			return nil
		}
		return &os.PathError{Op: op + " extended attribute " + name + " of", Path: file.Name(), Err: err}
	}
	for name := range has {
		if _, ok := want[name]; ok {
			continue
		}
		if err := check(unix.Fremovexattr(int(file.Fd()), name), "remove", name); err != nil {
			return err
		}
	}
	for name, value := range want {
		if old, ok := has[name]; ok && bytes.Equal(old, value) {
			continue
		}
		if err := check(unix.Fsetxattr(int(file.Fd()), name, value, 0), "set", name); err != nil {
			return err
		}
	}
	return nil
}
