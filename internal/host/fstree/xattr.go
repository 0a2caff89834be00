// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// hostXattrs begin the names of attributes that describe a file's place on a host, not its data: the labels
// and seals of security modules, and how btrfs stores it. The kernel sets them on new files and may refuse
// to change or remove them, and on another host they mean something else.
var hostXattrs = []string{"security.selinux", "security.SMACK64", "security.apparmor", "security.ima", "security.evm", "security.bpf.", "btrfs."}

// belongsToHost reports whether an attribute is never copied, set or removed.
func belongsToHost(name string) bool {
	return slices.ContainsFunc(hostXattrs, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// ReadXattrs returns the extended attributes of an open file or directory, which include its ACL on
// Linux. It leaves out those that belong to the host: hostXattrs, and FreeBSD's namespace system.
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
		if belongsToHost(name) {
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

// WriteXattrs makes the extended attributes of an open file equal to want, except for the host's. Those that
// the file system does not support are an error if strict is set, and skipped otherwise.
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
		if old, ok := has[name]; ok && bytes.Equal(old, value) || belongsToHost(name) { // earlier releases send those
			continue
		}
		if err := check(unix.Fsetxattr(int(file.Fd()), name, value, 0), "set", name); err != nil {
			return err
		}
	}
	return nil
}
