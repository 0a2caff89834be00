// SPDX-License-Identifier: BSD-2-Clause

package mounts

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/docker/docker/api/types/mount"

	"satld/internal/host/fstree"
	"satld/internal/model/traits"
)

// utc is a time zone file of version 2 without transitions (RFC 8536). It has its data twice, for readers of each version.
var utc = strings.Repeat("TZif2"+strings.Repeat("\x00", 15+4*4)+"\x00\x00\x00\x01\x00\x00\x00\x04"+"\x00\x00\x00\x00\x00\x00UTC\x00", 2) + "\nUTC0\n"

// Host is the root directory of the host: "/", except in tests.
type Host string

func (h Host) path(name string) string { return filepath.Join(string(h), name) }

// isZoneFile reports whether a source has the host's time zone. Every host has one, with or without these files.
func isZoneFile(source string) bool { return source == traits.LocalTime || source == traits.TimeZone }

// lacks reports whether a mount's source is missing, and must not be created.
func (h Host) lacks(m MountPoint) bool {
	if m.Type != mount.TypeBind || !traits.SystemOwns(m.Source) {
		return false
	}
	if isZoneFile(m.Source) {
		return h.lacksFile(m.Source)
	}
	_, err := os.Stat(h.path(m.Source))
	return m.CreateSource && errors.Is(err, fs.ErrNotExist)
}

// lacksFile also counts the directory that Docker or an earlier release has left in a file's place.
func (h Host) lacksFile(name string) bool {
	info, err := os.Stat(h.path(name))
	return errors.Is(err, fs.ErrNotExist) || err == nil && info.IsDir()
}

// Omission returns why a container does not get a mount, or "" if it does.
func (h Host) Omission(m MountPoint) string {
	if !h.lacks(m) || isZoneFile(m.Source) {
		return ""
	}
	return fmt.Sprintf("nothing is mounted at %s: the host has no %s, and satld creates none of the operating system's files", m.Destination, m.Source)
}

// Available returns a copy of the mounts without those of an Omission. For missing files with the time zone, it
// writes substitutes into the container's directory.
func (h Host) Available(all []MountPoint, dir string) (out []MountPoint, err error) {
	for _, m := range all {
		if h.lacks(m) {
			if !isZoneFile(m.Source) {
				continue
			}
			if m.Source, err = h.substitute(m.Source, dir); err != nil {
				return nil, fmt.Errorf("write the time zone for %s: %w", m.Destination, err)
			}
		}
		out = append(out, m)
	}
	return out, nil
}

// substitute writes what a missing file with the time zone would hold, and returns its path.
func (h Host) substitute(source, dir string) (string, error) {
	content, file := utc, filepath.Join(dir, filepath.Base(source))
	if source == traits.TimeZone {
		content = h.zoneName()
	}
	if err := fstree.ClearFlags(file); err != nil { // of the last run
		return "", err
	}
	return file, os.WriteFile(file, []byte(content), 0o644) //nolint:gosec // every user of the container reads it
}

// zoneName returns the line with the name of the host's time zone. If that is unknown, it returns "", so that
// programs turn to /etc/localtime.
func (h Host) zoneName() string {
	if h.lacksFile(traits.LocalTime) {
		return "Etc/UTC\n"
	}
	if target, err := os.Readlink(h.path(traits.LocalTime)); err == nil {
		if _, name, found := strings.Cut(target, "/zoneinfo/"); found {
			return name + "\n"
		}
	}
	if name, err := os.ReadFile(h.path("/var/db/zoneinfo")); err == nil { // tzsetup(8) copies the rules, and notes the name there
		return string(name)
	}
	return ""
}
