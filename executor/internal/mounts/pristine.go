// SPDX-License-Identifier: BSD-2-Clause

package mounts

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"satld/internal/host/fstree"
)

// fileClockLag is more than the times of files can be behind the clock.
const fileClockLag = 20 * time.Millisecond

// NotePristine records the present state of a volume as one that no task has changed.
func (m *MountPoint) NotePristine(ctx context.Context) error {
	state, err := fingerprint(ctx, m.Source)
	if err != nil {
		return fmt.Errorf("read volume %s: %w", m.Name, err)
	}
	if !slices.Contains(m.Pristine, state) {
		m.Pristine = append(slices.Clip(m.Pristine), state)
	}
	return nil
}

// Changed reports whether a volume has left its pristine states. If none were recorded, it compares the times of
// the files with that of the container's first start. A volume that cannot be read counts as changed.
func (m MountPoint) Changed(ctx context.Context, started time.Time) bool {
	if len(m.Pristine) > 0 {
		state, err := fingerprint(ctx, m.Source)
		return err != nil || !slices.Contains(m.Pristine, state)
	}
	err := fstree.Walk(ctx, m.Source, func(e *fstree.Entry) error {
		if time.Unix(e.Ctim.Unix()).Add(fileClockLag).After(started) {
			return errors.New("changed")
		}
		return nil
	})
	return err != nil
}

// fingerprint changes with the names in a tree, and with any write to a file. It ignores owners, modes and the
// times of directories: an entrypoint's chown, or a temporary file that is gone again, leaves no data.
func fingerprint(ctx context.Context, dir string) (string, error) {
	sum := sha256.New()
	err := fstree.Walk(ctx, dir, func(e *fstree.Entry) error {
		fmt.Fprintf(sum, "%q", e.Name)
		if e.Kind() != unix.S_IFDIR {
			fmt.Fprintln(sum, e.Ino, e.Size, e.Mtim.Nano())
		}
		return nil
	})
	return hex.EncodeToString(sum.Sum(nil)), err
}
