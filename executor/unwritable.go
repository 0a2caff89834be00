// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"os"
	"syscall"

	"satld/internal/model/mountowner"
)

// unwritable returns the directories that a crashed task has mounted for writing, and that belong to another user.
func (rep *reporter) unwritable(c *Container, rec Record) []mountowner.UnwritableMount {
	if rec.Config.User == "" || len(rec.Mounts) == 0 {
		return nil
	}
	found := make(chan []mountowner.UnwritableMount, 1)
	err := rep.bg.abandonAfter(consoleTimeout, func(ctx context.Context) error {
		view, err := rep.openView(ctx, c, rec, 0)
		if err != nil {
			return err
		}
		defer view.Close()
		user, err := OwnerOf(view.Files, rec.Config.User)
		if err != nil {
			return err
		}
		mismatches, err := ownedByOthers(rec.Mounts, mountowner.UserAndGroup{UID: user.UID, GID: user.GID})
		found <- mismatches
		return err
	})
	if err != nil {
		rep.log.with(rec).Debug("cannot inspect mounts of task", "err", err) // the diagnosis has its output
		return nil
	}
	return <-found
}

func ownedByOthers(all []MountPoint, user mountowner.UserAndGroup) (found []mountowner.UnwritableMount, _ error) {
	for _, m := range all {
		hasSubpath := m.Spec.VolumeOptions != nil && m.Spec.VolumeOptions.Subpath != ""
		if mayHaveData := m.Name != "" || m.MayBindData(); !m.RW || !mayHaveData || hasSubpath {
			continue
		}
		info, err := os.Stat(m.Source)
		if err != nil {
			return nil, err
		}
		st := info.Sys().(*syscall.Stat_t)
		owner := mountowner.UserAndGroup{UID: int(st.Uid), GID: int(st.Gid)}
		if info.IsDir() && owner.UID != user.UID && !user.MayWrite(owner, info.Mode()) {
			found = append(found, mountowner.UnwritableMount{Target: m.Destination, Source: m.Source, Volume: m.Name, Owner: owner, User: user})
		}
	}
	return found, nil
}
