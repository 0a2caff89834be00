// SPDX-License-Identifier: BSD-2-Clause

package zfs

import (
	"errors"
	"fmt"

	"satld/internal/host/command"
	"satld/internal/host/mounttable"
)

// Failures of zfs(8) that callers branch on.
const (
	ErrMissing     command.Message = "dataset does not exist"
	ErrExists      command.Message = "dataset already exists"
	ErrNoSpace     command.Message = "out of space"
	ErrNoSnapshots command.Message = "could not find any snapshots to destroy"
)

// advice has what to do about errors of zfs(8), by their texts.
var advice = [][2]string{
	{"pool is read-only", "export the pool and import it again without readonly=on"},
	{string(ErrNoSpace), "free space in the pool, or add a disk"},
	{"I/O is currently suspended", "reconnect the pool's disks, then run zpool clear"},
}

// explain adds what to do to errors that concern a whole pool.
func explain(err error) error {
	for _, a := range advice {
		if errors.Is(err, command.Message(a[0])) {
			return fmt.Errorf("%w: %s", err, a[1])
		}
	}
	return err
}

// Busy turns err into a mounttable.BusyError if zfs(8) failed because what is in use: by a process, a dying
// jail, a hold, or a clone of one of its snapshots.
func Busy(what string, err error) error {
	for _, text := range []command.Message{
		"is busy", "Device busy", "has dependent clones", "has children", "clones of previous snapshots exist",
		"it's being held", // since OpenZFS 2.4
	} {
		if errors.Is(err, text) {
			return &mounttable.BusyError{What: what, Err: err}
		}
	}
	return err
}

// Held is Busy for snapshots and unmounted datasets, which only other users of ZFS can keep. No check can
// foresee all of them: a plain `zfs send` places no hold.
func Held(what string, err error) error {
	if !errors.As(Busy(what, err), new(*mounttable.BusyError)) {
		return err
	}
	return &HeldError{what, err.Error()}
}
