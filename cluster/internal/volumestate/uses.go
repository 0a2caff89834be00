// SPDX-License-Identifier: BSD-2-Clause

package volumestate

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/host/hostdir"
	"satld/internal/model/liveness"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
	"satld/swarmspec"
)

const (
	// maxFormerUses is how many uses of removed services the store keeps for each node.
	maxFormerUses = 500
	// maxIdentifier bounds the boot ID and the inodes that a node reports.
	maxIdentifier = 64
)

// valid reports whether a survey keeps the limits of a surveyor.
func (s *Survey) valid() bool {
	size := 0
	for _, source := range s.Sources {
		if size += source.size(); size > maxSurvey || len(source.Inode) > maxIdentifier {
			return false
		}
	}
	return len(s.Boot) <= maxIdentifier
}

// storeSurvey stores what a node has found, if that has changed. It returns the paths for the node's next survey.
func storeSurvey(tx store.Tx, nodeID string, in Report, now time.Time) (ask []string, err error) {
	if in.Survey == nil {
		return nil, nil // the node surveys no directories
	}
	old, err := records.Get[Directories](tx, directoriesID(nodeID))
	if err != nil {
		return nil, err
	}
	if in.Run == old.Run && in.Number < old.Number { // a later report has arrived earlier
		return pathsToSurvey(tx, old.Uses), nil
	}
	d := Directories{NodeID: nodeID, Run: in.Run, Number: in.Number, Boot: in.Survey.Boot, Paths: make(map[string]hostdir.Info)}
	writers := make(map[string][]string)
	for _, source := range in.Survey.Sources {
		writers[source.Path] = source.Writers
		if source.Kind != hostdir.Unknown {
			d.Paths[source.Path] = source.Info
		}
	}
	d.Uses = slices.Clone(old.Uses)
	d.markUnmounted()
	d.addUses(tx, writers, now)
	d.pruneUses(tx, writers)
	d.assumeFilled()
	ask = pathsToSurvey(tx, d.Uses)
	d.keepFindings(old, ask)
	unchanged := maps.Equal(d.Paths, old.Paths) && slices.Equal(d.Uses, old.Uses)
	if unchanged && (d.Boot == old.Boot || len(d.Paths) == 0) {
		return ask, nil
	}
	return ask, records.Put(tx, directoriesKind, directoriesID(nodeID), d)
}

// markUnmounted counts the bare mount point of a disk with data as missing.
func (d *Directories) markUnmounted() {
	for _, u := range d.Uses {
		if u.Disk && d.Paths[u.Path].Bare() {
			d.Paths[u.Path] = hostdir.Info{Kind: hostdir.Missing}
		}
	}
}

// assumeFilled counts the local directories that tasks write to as filled, so that the files of a spool
// cause no writes to the store.
func (d *Directories) assumeFilled() {
	for _, u := range d.Uses {
		if info := d.Paths[u.Path]; info.Kind == hostdir.Empty && !u.Remote {
			info.Kind = hostdir.Filled
			d.Paths[u.Path] = info
		}
	}
}

// keepFindings keeps what was known of the paths that a survey lacks, as the first one of a daemon does.
func (d *Directories) keepFindings(old Directories, paths []string) {
	for _, p := range paths {
		info, known := old.Paths[p]
		if d.Boot != old.Boot {
			info.Inode = ""
		}
		if known && d.Paths[p].Kind == hostdir.Unknown {
			d.Paths[p] = info
		}
	}
}

// addUses records the last task of each replica that has written to a directory or a file.
func (d *Directories) addUses(tx store.ReadTx, writers map[string][]string, now time.Time) {
	if len(writers) == 0 {
		return
	}
	node, latest := store.GetNode(tx, d.NodeID), make(map[Replica]Use)
	for _, t := range slices.SortedFunc(storepeek.EachTaskOn(tx, d.NodeID), records.OldestFirst) {
		for _, m := range swarmspec.BindMounts(&t.Spec) {
			u := UseOf(storepeek.Service(tx, t.ServiceID), t, m, node)
			info := d.Paths[u.Path]
			u.Remote, u.File, u.At = info.Kind == hostdir.Remote, info.LocalFile(), usedAt(t, now).UnixNano()
			u.Disk, u.Mount = info.Disk, info.Mount
			if hostdir.Temporary(u.Path) {
				u.Boot = d.Boot
			}
			wrote := (info.Kind.Directory() || u.File) && slices.Contains(writers[u.Path], t.ID)
			if wrote && u.At >= latest[u.Replica].At {
				latest[u.Replica] = u
			}
		}
	}
	for _, known := range d.Uses {
		if u := latest[known.Replica]; u.TaskID == known.TaskID || u.At < known.At {
			known.Mount = cmp.Or(known.Mount, u.Mount) // release 0.5.0 recorded none
			latest[known.Replica] = known
		}
	}
	d.Uses = slices.SortedFunc(maps.Values(latest), newestFirst)
}

// usedAt returns the time of a task's use. The one that holds its slot counts as later than all others, even
// than those of an update that has failed since it started.
func usedAt(t *api.Task, now time.Time) time.Time {
	live := t.DesiredState <= api.TaskStateCompleted && t.Status.State <= api.TaskStateRunning
	if live && !liveness.Absent(t) {
		return now
	}
	return swarmspec.Time(t.Meta.CreatedAt)
}

func newestFirst(a, b Use) int {
	return cmp.Or(cmp.Compare(b.At, a.At), strings.Compare(a.TaskID, b.TaskID), strings.Compare(a.Source, b.Source))
}

// pruneUses drops the uses that no service needs, once their data is gone or there are too many.
func (d *Directories) pruneUses(tx store.ReadTx, writers map[string][]string) {
	former := 0
	d.Uses = slices.DeleteFunc(d.Uses, func(u Use) bool {
		kind := d.Paths[u.Path].Kind
		if kind == hostdir.File && !u.File {
			return true // the user has replaced a directory that was created for a missing file
		}
		if restarted := u.Boot != "" && u.Boot != d.Boot; restarted && kind == hostdir.Missing {
			return true
		}
		mounted := kind.Directory() && slices.Contains(writers[u.Path], u.TaskID)
		if mounted || u.Needed(storepeek.Service(tx, u.ServiceID)) {
			return false
		}
		former++
		deleted := (kind == hostdir.Missing || kind == hostdir.Empty) && !d.Unmounted(u)
		return deleted || former > maxFormerUses
	})
}

// pathsToSurvey returns the paths of a node's uses, and then the other sources that services mount.
func pathsToSurvey(tx store.ReadTx, uses []Use) (paths []string) {
	seen, size := make(map[string]bool), 0
	add := func(p string) {
		if !seen[p] && size <= maxSurvey {
			seen[p], size = true, size+len(p)+sourceOverhead
			paths = append(paths, p)
		}
	}
	for _, u := range uses {
		add(u.Path)
	}
	var created []string
	for s := range storepeek.EachService(tx) {
		for _, m := range swarmspec.BindMounts(&s.Spec.Task) {
			if strings.Contains(m.Source, "{{") {
				continue
			}
			add(path.Clean(m.Source))
			if m.BindOptions != nil && m.BindOptions.CreateMountpoint {
				created = append(created, path.Clean(m.Source))
			}
		}
	}
	for _, source := range created { // its parents tell on which node it belongs
		for dir := path.Dir(source); dir != path.Dir(dir); dir = path.Dir(dir) {
			add(dir)
		}
	}
	return paths
}
