// SPDX-License-Identifier: BSD-2-Clause

//go:build linux || freebsdhost

package volume

import (
	"bytes"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
)

// These tests have a backup tool work on the datasets, on a simulated FreeBSD host and on a real one.

// backedUp returns a store with the volume db, whose file was "old" in the backup and is "new" now.
func backedUp(t *testing.T) (s *Store, own, backup string) {
	t.Helper()
	s, root := openOnZFS(t)
	own, backup = root+"/volumes/db", root+"/backup"
	path := create(t, s, Spec{Name: "db"}, "").Path
	write(t, "old", path, "file")
	tool(t, "zfs", "snapshot", own+"@sent")
	tool(t, "sh", "-c", `zfs send -p "$1@sent" >"$0" && zfs receive -u "$2@sent" <"$0"`, filepath.Join(t.TempDir(), "stream"), own, backup)
	write(t, "new", path, "file")
	return s, own, backup
}

func wantRefusal(t *testing.T, err error, text string) {
	t.Helper()
	if !errdefs.IsFailedPrecondition(err) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want a refusal with %q", err, text)
	}
}

func TestZFSBackupInPlaceOfVolume(t *testing.T) {
	for _, order := range []string{"own,backup", "backup,own", "backup"} {
		t.Run(order, func(t *testing.T) {
			s, own, backup := backedUp(t)
			tool(t, "zfs", "unmount", own)
			for which := range strings.SplitSeq(order, ",") {
				tool(t, "zfs", "mount", map[string]string{"own": own, "backup": backup}[which])
			}
			try(t, s.Check(t.Context(), "db"))
			if path, err := s.Mount(t.Context(), "db", "container"); err != nil || content(path, "file") != "new" {
				t.Fatalf("the container gets %q, %v", content(path, "file"), err)
			}
			s.Release("db", "container")
			try(t, s.Remove(t.Context(), "db"))
			tool(t, "zfs", "mount", backup)
			if got := content(s.data("db"), "file"); got != "old" {
				t.Errorf("the backup has %q", got)
			}
			tool(t, "zfs", "unmount", backup)
		})
	}
}

// If a task has run on the backup, only the operator knows which data is right.
func TestZFSChangedBackupInPlaceOfVolume(t *testing.T) {
	s, _, backup := backedUp(t)
	tool(t, "zfs", "mount", backup)
	write(t, "newest", s.data("db"), "file")
	tool(t, "zfs", "unmount", backup) // ZFS counts only what it has written out
	tool(t, "zfs", "mount", backup)
	_, err := s.Mount(t.Context(), "db", "container")
	for _, err := range []error{err, s.Check(t.Context(), "db"), s.Remove(t.Context(), "db")} {
		wantRefusal(t, err, "dataset "+backup+" is mounted at")
	}
	tool(t, "zfs", "unmount", backup)
	try(t, s.Remove(t.Context(), "db"))
}

// In the scripts, $0 is the volume's path, $1 its dataset, and $2 the backup.
func TestZFSRemovalChecksFirst(t *testing.T) {
	for name, c := range map[string]struct{ obstruct, refusal, clear string }{
		"changed backup beneath": {
			`zfs unmount $1; zfs mount $2; echo newest >$0/file; zfs unmount $2; zfs mount $2; zfs mount $1`,
			"is no unchanged backup", `zfs unmount $1; zfs unmount $2`,
		},
		"files beneath": {`zfs unmount $1; echo >$0/restored; zfs mount $1`, "has files beneath", `zfs unmount $1; rm $0/restored`},
		"tmpfs beneath": {`zfs unmount $1; mount -t tmpfs tmpfs $0; zfs mount $1`, "has mounts", `zfs unmount $1; umount $0`},
		"backup inside": {`zfs create -o mountpoint=$0/old $2/old`, "_data/old first", `zfs destroy $2/old`},
		"backup beside": {`zfs create -o mountpoint=$0.old $2/old`, "_data.old is no part", `zfs destroy $2/old; rm -rf $0.old`},
	} {
		t.Run(name, func(t *testing.T) {
			s, own, backup := backedUp(t)
			path := s.data("db")
			tool(t, "sh", "-ec", c.obstruct, path, own, backup)
			wantRefusal(t, s.Remove(t.Context(), "db"), c.refusal)
			if sets := volumeSets(t, filepath.Dir(backup)); content(path, "file") != "new" || !slices.Contains(sets, "db@sent") {
				t.Errorf("the refusal has left %q in %q", content(path, "file"), sets)
			}
			try(t, s.Check(t.Context(), "db"))
			tool(t, "sh", "-ec", c.clear, path, own, backup)
			try(t, s.Remove(t.Context(), "db"))
		})
	}
}

// A move to another kind of storage reads the files at the volume's path.
func TestZFSMoveOfUnmountedVolume(t *testing.T) {
	s, own, _ := backedUp(t)
	tool(t, "zfs", "unmount", own)
	sender, err := s.Send(t.Context(), "db", "move", []string{formatFiles})
	try(t, err)
	var pass bytes.Buffer
	_, err = sender.Pass(t.Context(), 0, &pass)
	other := openAgain(t, t.TempDir(), "")
	try(t, err, other.Receive(t.Context(), "db", "move", &pass), s.Finish(t.Context(), "move", false))
	if got := content(other.data("db"), "file"); got != "new" {
		t.Errorf("%q has arrived", got)
	}
}

// The leader stops a volume's tasks if a rollback returns a conflict. So all other refusals must come first.
func TestZFSRollbackRefusedBeforeStop(t *testing.T) {
	s, root := openOnZFS(t)
	dataset := root + "/volumes/db"
	write(t, "good", create(t, s, Spec{Name: "db"}, "").Path, "file")
	_, snapErr := s.Snapshot(t.Context(), "db", Snapshot{Name: "good"}, nil)
	path, err := s.Mount(t.Context(), "db", "container")
	try(t, snapErr, err)
	write(t, "bad", path, "file")
	rollBack := func(force bool) error { return s.Rollback(t.Context(), "db", "good", force) }

	tool(t, "zfs", "bookmark", dataset+"@good", dataset+"#same")
	if err := rollBack(false); !errdefs.IsConflict(err) {
		t.Errorf("with a bookmark of the target: %v", err)
	}
	tool(t, "zfs", "snapshot", dataset+"@auto1")
	wantRefusal(t, rollBack(false), "auto1 (to delete them, use --force)")
	tool(t, "zfs", "hold", "zrepl", dataset+"@auto1")
	wantRefusal(t, rollBack(false), "zfs release")
	wantRefusal(t, rollBack(true), `@auto1 is in use: it has the hold "zrepl"`)
	tool(t, "zfs", "release", "zrepl", dataset+"@auto1")
	tool(t, "zfs", "clone", "-o", "mountpoint=none", dataset+"@auto1", root+"/copy")
	wantRefusal(t, rollBack(true), "it is the origin of "+root+"/copy")
	tool(t, "zfs", "destroy", root+"/copy")
	tool(t, "zfs", "bookmark", dataset+"@auto1", dataset+"#cursor")
	tool(t, "zfs", "destroy", dataset+"@auto1")
	wantRefusal(t, rollBack(false), "bookmark cursor")

	s.Release("db", "container")
	if err := rollBack(true); err != nil || content(path, "file") != "good" {
		t.Errorf("past a bookmark: %q, %v", content(path, "file"), err)
	}
}

func TestZFSSnapshotsOfOthers(t *testing.T) {
	const foreign = "autosnap_2026-01-01_00:00:01_hourly"
	s, root := openOnZFS(t)
	ctx, dataset := t.Context(), root+"/volumes/db"
	path := create(t, s, Spec{Name: "db"}, "").Path
	write(t, "good", path, "file")
	for _, name := range []string{"own", "destroyed"} {
		_, err := s.Snapshot(ctx, "db", Snapshot{Name: name, Schedule: "hourly"}, nil)
		try(t, err)
	}
	tool(t, "zfs", "destroy", dataset+"@destroyed")
	tool(t, "zfs", "snapshot", dataset+"@"+foreign)
	write(t, "bad", path, "file")
	all, err := s.AllSnapshots(ctx, "db")
	if list := all["db"]; err != nil || len(list) != 2 || list[0].Schedule != "hourly" || list[1].Name != foreign || list[1].Created.IsZero() {
		t.Fatalf("snapshots %+v, %v", list, err)
	}
	var archive strings.Builder
	clone, err := s.Clone(ctx, "db", foreign, Spec{Name: "clone"}, nil)
	try(t, err, s.Export(ctx, "db", foreign, &archive, nil), s.Rollback(ctx, "db", foreign, false))
	if content(path, "file") != "good" || content(clone.Path, "file") != "good" || !strings.Contains(archive.String(), "good") {
		t.Error("the rollback, the clone or the export lacks the snapshot's data")
	}
	if own, err := s.Snapshots("db"); err != nil || len(own) != 1 || own[0].Name != "own" {
		t.Errorf("the schedule sees %+v, %v", own, err)
	}
	try(t, s.RemoveSnapshot(ctx, "db", foreign))
	if slices.Contains(volumeSets(t, root), "db@"+foreign) {
		t.Error("it was not removed on request")
	}
}

func TestZFSRetentionWaitsForHold(t *testing.T) {
	s, root := openOnZFS(t)
	create(t, s, Spec{Name: "db"}, "")
	plan := Plan{Remove: []string{"held", "free"}}
	for _, name := range plan.Remove {
		_, err := s.Snapshot(t.Context(), "db", Snapshot{Name: name}, nil)
		try(t, err)
	}
	tool(t, "zfs", "hold", "zrepl", root+"/volumes/db@held")
	err := (&Scheduler{Volumes: s}).follow(t.Context(), "db", plan)
	if left := volumeSets(t, root); !errors.Is(err, errRemovalHeld) || !slices.Equal(left, []string{"db", "db@held"}) {
		t.Errorf("left %q, %v", left, err)
	}
}
