// SPDX-License-Identifier: BSD-2-Clause

package toolkernel

import (
	"fmt"
	"strings"

	"satld/internal/host/bsdsys"
)

// ParseMounts parses the output of `mount -p`, which lists the oldest mount first. Lines that it
// cannot parse are an error; it still returns the other mounts.
//
// Columns are separated by tabs up to 24 characters and by a single space beyond that
// (putfsent in sbin/mount/mount.c), and spaces in names are not escaped. If a line can be
// read in several ways, all of them are returned: a caller that asks what is mounted
// below a path must not miss anything.
func ParseMounts(text string) (mounts []bsdsys.Mount, err error) {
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

// readNames splits "device, gap, mount point". bsdsys.Mount points are absolute.
func readNames(names string) []bsdsys.Mount {
	if from, on, ok := cutLast(names, "\t"); ok {
		return []bsdsys.Mount{{From: strings.TrimRight(from, "\t"), On: on}}
	}
	var readings []bsdsys.Mount
	for i := range len(names) {
		if strings.HasPrefix(names[i:], " /") {
			readings = append(readings, bsdsys.Mount{From: names[:i], On: names[i+1:]})
		}
	}
	return readings
}
