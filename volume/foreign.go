// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"context"
	"fmt"
	"path"
	"slices"

	"satld/internal/host/zfs"
)

// Other programs take and destroy snapshots of ZFS volumes too. Users can list, restore and copy these foreign
// snapshots. They never enter the record, so schedules and moves leave them out.

// AllSnapshots is Snapshots for several volumes, with the snapshots that other programs have taken and without
// those that they have destroyed. It asks ZFS once. Unknown volumes have none.
func (s *Store) AllSnapshots(ctx context.Context, names ...string) (map[string][]Snapshot, error) {
	all := make(map[string][]Snapshot)
	var sets []string
	for _, name := range names {
		e := s.get(name)
		if e == nil {
			continue
		}
		all[name] = s.recorded(e)
		if e.Storage != kindZFS {
			continue
		}
		dataset, err := s.zfs.name(s.data(name))
		if err != nil {
			return nil, err
		}
		sets = append(sets, dataset)
	}
	if len(sets) == 0 {
		return all, nil
	}
	top := sets[0]
	if len(sets) > 1 {
		top = path.Dir(top)
	}
	histories, err := s.zfs.Histories(ctx, top)
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}
	for _, dataset := range sets {
		name := path.Base(dataset)
		all[name] = withRecords(histories[dataset], all[name])
	}
	return all, nil
}

// withRecords returns the snapshots in a history that users see. The record knows more about satld's own.
func withRecords(history zfs.History, recorded []Snapshot) (list []Snapshot) {
	for _, p := range history.Snapshots() {
		if i := slices.IndexFunc(recorded, func(own Snapshot) bool { return own.Name == p.Name }); i >= 0 {
			list = append(list, recorded[i])
		} else if !temporary(p.Name) {
			list = append(list, Snapshot{Name: p.Name, Created: p.Created})
		}
	}
	return list
}

// checkExists returns an error unless a volume has the snapshot, which may be a foreign one.
func (s *Store) checkExists(ctx context.Context, name string, e *entry, snapshot string) error {
	if _, ok := s.findSnapshot(e, snapshot); ok {
		return nil
	}
	all, err := s.AllSnapshots(ctx, name)
	if err == nil && !slices.ContainsFunc(all[name], func(snap Snapshot) bool { return snap.Name == snapshot }) {
		err = noSnapshot(name, snapshot)
	}
	return err
}
