// SPDX-License-Identifier: BSD-2-Clause

// Package mounttable finds out what is mounted: from mountinfo on Linux, and from `mount -p` on FreeBSD.
package mounttable

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
)

// Mount is a mounted file system.
type Mount struct {
	From string // device, dataset or directory
	On   string // mount point
	Type string // zfs, nullfs, devfs ...
}

// Parse parses the output of `mount -p`, which lists the oldest mount first. Lines that it
// cannot parse are an error; it still returns the other mounts.
//
// Columns are separated by tabs up to 24 characters and by a single space beyond that
// (putfsent in sbin/mount/mount.c), and spaces in names are not escaped. If a line can be
// read in several ways, all of them are returned: a caller that asks what is mounted
// below a path must not miss anything.
func Parse(text string) (mounts []Mount, err error) {
	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, "\n")
		names, kind, ok := cutLine(line)
		if !ok {
			if err == nil {
				err = fmt.Errorf("unexpected line in the output of mount -p: %q", line)
			}
			continue
		}
		for _, m := range readNames(names) {
			m.Type = kind
			mounts = append(mounts, m)
		}
	}
	return mounts, err
}

// cutLine cuts the numbers, the options and the type off a line, from its end: only the
// type is always followed by a tab.
func cutLine(line string) (names, kind string, ok bool) {
	rest, numbers, found := cutLast(line, "\t")
	if !found || !strings.Contains(numbers, " ") {
		return "", "", false
	}
	rest, _, found = cutLast(strings.TrimRight(rest, " \t"), "\t") // options
	if !found {
		return "", "", false
	}
	rest = strings.TrimRight(rest, " \t")
	i := strings.LastIndexAny(rest, " \t")
	if i < 0 {
		return "", "", false
	}
	names, kind = strings.TrimRight(rest[:i], " \t"), rest[i+1:]
	return names, kind, kind != "" && strings.Contains(names, "/")
}

func cutLast(s, sep string) (before, after string, found bool) {
	i := strings.LastIndex(s, sep)
	if i < 0 {
		return s, "", false
	}
	return s[:i], s[i+len(sep):], true
}

// readNames splits "device, gap, mount point". Mount points are absolute.
func readNames(names string) []Mount {
	if from, on, ok := cutLast(names, "\t"); ok {
		return []Mount{{From: strings.TrimRight(from, "\t"), On: on}}
	}
	var readings []Mount
	for i := range len(names) {
		if strings.HasPrefix(names[i:], " /") {
			readings = append(readings, Mount{From: names[:i], On: names[i+1:]})
		}
	}
	return readings
}

// Below returns the mount points at or below dir, a clean absolute path, in the order in
// which they can be unmounted: the deepest first, and of several at one place the latest
// first. For an empty dir it returns none. Snapshots that ZFS mounts when they are read are left out:
// it unmounts them with their file system.
func Below(mounts []Mount, dir string) []string {
	if dir == "" {
		return nil
	}
	var points []string
	for _, m := range slices.Backward(mounts) {
		if m.Type == "zfs" && strings.Contains(m.On, "/.zfs/snapshot/") {
			continue
		}
		if IsBelow(dir, m.On) {
			points = append(points, m.On)
		}
	}
	slices.SortStableFunc(points, func(a, b string) int {
		return cmp.Compare(strings.Count(b, "/"), strings.Count(a, "/"))
	})
	return points
}

// IsBelow reports whether point is dir or below it. Both must be clean and absolute.
func IsBelow(dir, point string) bool {
	return point == dir || strings.HasPrefix(point, strings.TrimSuffix(dir, "/")+"/")
}

// BusyError reports a directory or dataset that cannot be unmounted or deleted yet, because
// something is mounted in it or holds it, as a dying jail does. Nothing was deleted, and the call
// can be repeated. It is an errdefs.ErrFailedPrecondition.
type BusyError struct {
	What   string   // path or dataset
	Mounts []string // mount points within it; may be empty
	Err    error    // the system's error; may be nil
}

func (e *BusyError) Error() string {
	if len(e.Mounts) > 0 {
		return fmt.Sprintf("refusing to delete %s: still mounted there: %s", e.What, strings.Join(e.Mounts, ", "))
	}
	return fmt.Sprintf("%s is in use: %v", e.What, e.Err)
}

func (e *BusyError) Unwrap() []error {
	if e.Err == nil {
		return []error{errdefs.ErrFailedPrecondition}
	}
	return []error{errdefs.ErrFailedPrecondition, e.Err}
}
