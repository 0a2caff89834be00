// SPDX-License-Identifier: BSD-2-Clause

package runc

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	specs "github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"
)

// errNotDevice has Docker's text.
var errNotDevice = errors.New("not a device node")

// deviceNode describes the device node at path. It follows no link.
func deviceNode(path string) (specs.LinuxDevice, error) {
	var st unix.Stat_t
	if err := unix.Lstat(path, &st); err != nil {
		return specs.LinuxDevice{}, err
	}
	kind := ""
	switch st.Mode & unix.S_IFMT {
	case unix.S_IFBLK:
		kind = "b"
	case unix.S_IFCHR:
		kind = "c"
	default:
		return specs.LinuxDevice{}, errNotDevice
	}
	return specs.LinuxDevice{
		Path: path, Type: kind, Major: int64(unix.Major(uint64(st.Rdev))), Minor: int64(unix.Minor(uint64(st.Rdev))),
		FileMode: new(os.FileMode(st.Mode & 0o777)), UID: &st.Uid, GID: &st.Gid,
	}, nil
}

// deviceNumber returns the device at a path or behind a link.
func deviceNumber(path string) (specs.LinuxDevice, error) {
	real, err := filepath.EvalSymlinks(path)
	if err != nil {
		return specs.LinuxDevice{}, &fs.PathError{Op: "stat", Path: path, Err: errors.Unwrap(err)}
	}
	d, err := deviceNode(real)
	if err != nil {
		return d, &fs.PathError{Op: "stat", Path: path, Err: err}
	}
	return d, nil
}

// devicesAt returns the device at a path or behind a link, or all devices in a directory. Their
// paths begin with the given one.
func devicesAt(path string) ([]specs.LinuxDevice, error) {
	real, err := filepath.EvalSymlinks(path)
	if err != nil {
		return nil, errors.Unwrap(err)
	}
	d, err := deviceNode(real)
	if err == nil {
		d.Path = path
		return []specs.LinuxDevice{d}, nil
	}
	found := devicesIn(real)
	for i := range found {
		found[i].Path = path + strings.TrimPrefix(found[i].Path, real)
	}
	if len(found) == 0 {
		return nil, err
	}
	return found, nil
}

// devicesOfHost returns the device nodes in /dev, except in directories that each container
// has for itself.
func devicesOfHost() []specs.LinuxDevice { return devicesIn("/dev") }

func devicesIn(dir string) (devs []specs.LinuxDevice) {
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return nil
		}
		if d.IsDir() {
			switch path {
			case "/dev/pts", "/dev/shm", "/dev/mqueue", "/dev/fd", "/dev/.lxc", "/dev/.lxd-mounts", "/dev/.udev":
				return fs.SkipDir
			}
			return nil
		}
		if path == "/dev/console" {
			return nil
		}
		if node, err := deviceNode(path); err == nil {
			devs = append(devs, node)
		}
		return nil
	})
	return devs
}

// netSysctls returns Docker's defaults for the network of a container, as far as the kernel has
// them.
func netSysctls() map[string]string {
	out := make(map[string]string)
	for name, value := range map[string]string{
		"net.ipv4.ip_unprivileged_port_start": "0", "net.ipv4.ping_group_range": "0 2147483647",
	} {
		if _, err := os.Stat("/proc/sys/" + strings.ReplaceAll(name, ".", "/")); err == nil {
			out[name] = value
		}
	}
	return out
}
