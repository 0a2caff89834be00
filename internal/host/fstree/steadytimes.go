// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"errors"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// SteadyTimes replaces the times of the directories whose time is only that of a build: at or after
// begin. It makes them one second later than what was there before and what was added, so that equal
// changes make equal layers, and programs that compare times still notice the change.
//
// If a step has written any other file at that time, its layer differs with each build anyway, and
// SteadyTimes does nothing: the file may be a cache that contains the times of directories.
func (d *Diff) SteadyTimes(begin time.Time) error {
	changed := map[string]bool{}
	for _, c := range d.Changes {
		for name := strings.TrimPrefix(c.Path, "/"); name != "." && !changed[name]; name = path.Dir(name) {
			changed[name] = true
		}
	}
	times := map[string]time.Time{}
	latest := map[string]int64{}                                              // second of the last change in each directory
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(changed))) { // directories after what is in them
		var st unix.Stat_t
		err := unix.Lstat(filepath.Join(d.source.Dir, name), &st)
		if errors.Is(err, unix.ENOENT) || err == nil && isWhiteout(&st) {
			continue // deleted
		}
		if err != nil {
			return err
		}
		second := int64(st.Mtim.Sec)
		if !time.Unix(st.Mtim.Unix()).Before(begin) {
			if uint32(st.Mode)&unix.S_IFMT != unix.S_IFDIR {
				return nil
			}
			before, _, err := d.layers.lookup(name)
			if err != nil {
				return err
			}
			second = max(int64(before.Mtim.Sec), latest[name]) + 1
			times[name] = time.Unix(second, 0)
		}
		latest[path.Dir(name)] = max(latest[path.Dir(name)], second)
	}
	d.times = times
	return nil
}
