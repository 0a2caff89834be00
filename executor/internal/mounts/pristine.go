// SPDX-License-Identifier: BSD-2-Clause

package mounts

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"satld/internal/host/fstree"
)

// fileClockLag is more than the times of files can be behind the clock.
const fileClockLag = 20 * time.Millisecond

// NotePristine records the present state of a volume as one that no task has changed.
func (m *MountPoint) NotePristine(ctx context.Context) error {
	state, err := Fingerprint(ctx, m.Source)
	if err != nil {
		return fmt.Errorf("read volume %s: %w", m.Name, err)
	}
	if !slices.Contains(m.Pristine, state) {
		m.Pristine = append(slices.Clip(m.Pristine), state)
	}
	return nil
}

// IsPristine reports whether a volume can be read, and is in one of its pristine states.
func (m MountPoint) IsPristine(ctx context.Context) bool {
	state, err := Fingerprint(ctx, m.Source)
	return err == nil && slices.Contains(m.Pristine, state)
}

// Changed reports whether a volume has left its pristine states. If none were recorded, it compares the times of
// the files with that of the container's first start. A volume that cannot be read counts as changed.
func (m MountPoint) Changed(ctx context.Context, started time.Time) bool {
	if len(m.Pristine) > 0 {
		return !m.IsPristine(ctx)
	}
	err := fstree.Walk(ctx, m.Source, func(e *fstree.Entry) error {
		if time.Unix(e.Ctim.Unix()).Add(fileClockLag).After(started) {
			return errors.New("changed")
		}
		return nil
	})
	return err != nil
}

// Fingerprint changes with the names in some trees or single files, and with any write to a file. It ignores owners, modes
// and the times of directories: an entrypoint's chown, or a temporary file that is gone again, leaves no data.
func Fingerprint(ctx context.Context, paths ...string) (string, error) {
	sum := sha256.New()
	add := func(e *fstree.Entry) error {
		fmt.Fprintf(sum, "%q", e.Name)
		if e.Kind() != unix.S_IFDIR {
			fmt.Fprintln(sum, e.Ino, e.Size, e.Mtim.Nano())
		}
		return nil
	}
	for _, path := range paths {
		var top fstree.Entry
		if err := unix.Stat(path, &top.Stat_t); err != nil {
			return "", &fs.PathError{Op: "stat", Path: path, Err: err}
		}
		var err error
		if top.Kind() == unix.S_IFDIR {
			err = fstree.Walk(ctx, path, add)
		} else {
			err = add(&top)
		}
		if err != nil {
			return "", err
		}
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}
