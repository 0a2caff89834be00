// SPDX-License-Identifier: BSD-2-Clause

// Package mounttable finds out what is mounted: from mountinfo on Linux, and from getfsstat(2) on FreeBSD.
package mounttable

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/containerd/errdefs"

	"satld/internal/host/bsdsys"
)

// Mount is a mounted file system.
type Mount = bsdsys.Mount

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
		if isSnapshot(m) {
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

func isSnapshot(m Mount) bool { return m.Type == "zfs" && strings.Contains(m.On, "/.zfs/snapshot/") }

// Holding returns the mount whose files appear at path, a clean absolute one, or zero. mounts has the oldest first.
func Holding(mounts []Mount, path string) Mount {
	for _, m := range slices.Backward(mounts) {
		if IsBelow(m.On, path) {
			return m
		}
	}
	return Mount{}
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

// DatasetAt returns the ZFS dataset whose root appears at path, or "". See Holding.
func DatasetAt(mounts []Mount, path string) string {
	if m := Holding(mounts, path); m.On == path && m.Type == "zfs" {
		return m.From
	}
	return ""
}
