// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/mount"

	"satld/internal/model/dockerlabel"
	"satld/internal/model/replica"
	"satld/internal/util/loop"
	"satld/volume"
)

// replicaLabels returns the labels that tie a volume to the replica of a task.
func replicaLabels(r Record, m MountPoint) map[string]string {
	labels, target := map[string]string{}, ""
	if m.Kept() {
		labels[replica.Label], labels[volume.AnonymousLabel] = m.Claim.String(), ""
		inSpec := slices.ContainsFunc(r.HostConfig.Mounts, func(own mount.Mount) bool { return path.Clean(own.Target) == m.Destination })
		labels[replica.LabelOfImage], target = strconv.FormatBool(!inSpec), m.Destination
	}
	if m.Kept() && len(m.Pristine) > 0 {
		labels[replica.LabelPristine] = strings.Join(m.Pristine, " ")
	}
	if task := r.Compose(); task.Stack != "" {
		task.Mark(r.Replica, target, r.Created).AddTo(labels)
		if m.Kept() {
			labels[dockerlabel.Stack] = task.Stack // so a backup of the project finds it
		}
	}
	return labels
}

// markMeanwhile records a task's replica on the volumes that it writes to, until stop is called. A snapshot can
// delay that, and must not delay the task.
func (v *containerVolumes) markMeanwhile(ctx context.Context, c *Container) (stop func()) {
	rec := c.record()
	if rec.Replica == "" || len(rec.Mounts) == 0 || c.leaving() { // the marks may be its successor's by now
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	done := loop.Go(func() {
		for {
			err := v.mark(ctx, rec)
			if err == nil || ctx.Err() != nil {
				return
			}
			v.log.with(rec).Warn("cannot record the replica on its volume, so an export would lack it; will retry", "err", err)
			if !loop.Sleep(ctx, claimWait) {
				return
			}
		}
	})
	return func() {
		cancel()
		<-done
	}
}

func (v *containerVolumes) mark(ctx context.Context, rec Record) error {
	for _, m := range rec.Volumes() {
		// A named volume has room for one mark of each service, and the mark only brings a host name back.
		if !m.Kept() && (m.Anonymous || !m.RW || !rec.Replica.NamesHost()) {
			continue
		}
		vol, err := v.store.Get(m.Name)
		if err != nil {
			return err
		}
		labels := replicaLabels(rec, m)
		if replica.ClaimIn(vol.Labels).Replica == rec.Replica {
			delete(labels, replica.Label) // it names the task that has written first
		}
		maps.DeleteFunc(labels, func(name, value string) bool {
			present, has := vol.Labels[name]
			return has && present == value
		})
		if len(labels) == 0 {
			continue
		}
		if _, err := v.store.UpdateLabels(ctx, m.Name, nil, labels); err != nil {
			return err
		}
	}
	return nil
}
