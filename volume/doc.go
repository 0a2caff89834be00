// SPDX-License-Identifier: BSD-2-Clause

// Package volume stores the named volumes of a node. A volume outlives the containers that use
// it: only Remove deletes its data, and only while no container has it.
//
// A volume is a directory in StateDir/volumes with its record, volume.json, and its data, _data.
// It belongs to the containers whose records name it, running or not.
//
// Its storage decides where and how the data is stored: in a btrfs subvolume, a ZFS dataset or a plain
// directory, or in a file system that is mounted while containers use it. All pass the same test, which
// kills them between any two of their commands (storage_conformance_test.go).
//
//   - btrfs and ZFS take snapshots at one moment. Plain directories are copied while containers run, and
//     what has changed since is copied again while they are paused (manifest.go). history.go has how
//     snapshots are recorded; Schedule.Plan decides which to take and remove, and Scheduler does that.
//   - In a move (transfer.go), equal storages exchange their own streams, others what has changed in the files.
//   - volumes/ can be a file system of its own. A file in it, _id, has a copy in StateDir/known-volumes. If they
//     differ, it is not mounted: the node uses and reports no volumes, so the cluster keeps what it knew. An
//     empty file there for each volume shows when a volume's directory was deleted (identity.go).
package volume
