// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"strings"
	"time"

	"satld/internal/host/atomicfile"
	"satld/internal/host/fstree"
	"satld/internal/model/replica"
	"satld/internal/util/fault"
)

// composePrefix begins the labels of Compose and Docker. Compose would treat a clone with them as its own
// volume, and delete it.
const composePrefix = "com.docker."

// Clone creates a volume with the data of a snapshot, or with the present data if snapshot is "".
// Unless to has them, it gets the options and labels of the original, except the schedule of snapshots.
func (s *Store) Clone(ctx context.Context, name, snapshot string, to Spec, freeze Freeze) (Volume, error) {
	e, unlock, err := s.lockSnapshots(ctx, name)
	if err != nil {
		return Volume{}, err
	}
	defer unlock()
	original, err := s.Get(name)
	if err != nil {
		return Volume{}, err
	}
	labels := make(map[string]string)
	maps.Copy(labels, original.Labels)
	maps.DeleteFunc(labels, func(key, _ string) bool { return key == LabelSchedule || strings.HasPrefix(key, composePrefix) })
	delete(labels, replica.Label)
	delete(labels, replica.LabelPristine)
	delete(labels, replica.LabelOfImage)
	for _, m := range replica.MarksIn(labels) {
		m.Target, m.Copied = "", time.Now().UnixMilli() // a clone has a name
		m.AddTo(labels)
	}
	maps.Copy(labels, to.Labels)
	to.Labels = labels
	p := e.properties
	if to.Options == nil {
		to.Options = e.Options
	} else if _, p, err = s.plan(to.Options); err != nil {
		return Volume{}, err
	}
	return s.createWith(ctx, to, e.Storage, p, func(store storage, path string) error {
		if snapshot != "" {
			if err := s.checkSnapshot(ctx, name, e, snapshot); err != nil {
				return err
			}
			return store.clone(ctx, s.data(name), snapshot, path)
		}
		snap, err := s.take(ctx, name, e, Snapshot{Name: temporaryName()}, freeze)
		if err != nil {
			return err
		}
		return errors.Join(store.clone(ctx, s.data(name), snap.Name, path), s.dropSnapshot(context.WithoutCancel(ctx), name, e, snap.Name))
	})
}

func temporaryName() string { return temporaryPrefix + NewName()[:12] }

// createWith creates a volume whose data fill writes to path. If it fails or the daemon is killed,
// nothing is left.
func (s *Store) createWith(ctx context.Context, spec Spec, kind string, p properties, fill func(store storage, path string) error) (Volume, error) {
	if err := s.checkSpec(spec); err != nil {
		return Volume{}, err
	}
	if isDevice(spec.Options) {
		return Volume{}, fault.Invalid("create %s: a volume that is stored elsewhere must be filled there", spec.Name)
	}
	unlock, err := s.busy.LockContext(ctx, spec.Name)
	if err != nil {
		return Volume{}, err
	}
	defer unlock()
	if s.get(spec.Name) != nil {
		return Volume{}, fault.Conflict("create %s: there is a volume with that name", spec.Name)
	}
	e, err := s.create(ctx, spec, kind, p, fill)
	if err != nil {
		return Volume{}, fmt.Errorf("create %s: %w", spec.Name, err)
	}
	return s.add(spec.Name, e), nil
}

// Import creates a volume with the files of a tar archive, which may be compressed. If it fails, there
// is no volume. The volume gets the replica.Marks of an export.
func (s *Store) Import(ctx context.Context, spec Spec, r io.Reader) (Volume, error) {
	kind, p, err := s.plan(spec.Options)
	if err != nil {
		return Volume{}, err
	}
	plain, err := fstree.Decompress(ctx, r)
	if err != nil {
		return Volume{}, fmt.Errorf("create %s: read the archive: %w", spec.Name, err)
	}
	defer plain.Close()
	entries := bufio.NewReader(plain)
	marks, err := readMarks(entries)
	if err != nil {
		return Volume{}, fmt.Errorf("create %s: read the archive: %w", spec.Name, err)
	}
	spec.Labels = withCopiedMarks(spec.Labels, marks)
	return s.createWith(ctx, spec, kind, p, func(store storage, path string) error {
		err := store.create(ctx, path)
		if err == nil {
			err = store.configure(ctx, path, p)
		}
		if err == nil {
			err = p.setTop(path, 0o755) // the archive may have no mode for it
		}
		if err != nil {
			return err
		}
		files, err := openFiles(path)
		if err != nil {
			return err
		}
		if err := errors.Join(files.Extract(ctx, entries, "/", fstree.ExtractOptions{Complete: true}), files.Close()); err != nil {
			return err
		}
		return atomicfile.SyncTree(path) // the archive may be deleted now
	})
}

// withCopiedMarks returns the labels of an imported volume.
func withCopiedMarks(given map[string]string, marks []replica.Mark) map[string]string {
	if len(marks) == 0 {
		return given
	}
	labels := make(map[string]string)
	for _, m := range marks {
		m.Copied = time.Now().UnixMilli()
		m.AddTo(labels)
	}
	maps.Copy(labels, given)
	return labels
}

func openFiles(path string) (*fstree.Files, error) {
	dir, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	return fstree.OpenFiles(dir, false, nil)
}

// Export writes the data of a snapshot, or the present data if snapshot is "", as a tar archive. After
// an error, what was written is not complete.
func (s *Store) Export(ctx context.Context, name, snapshot string, w io.Writer, freeze Freeze) error {
	e := s.get(name)
	if e == nil {
		return s.noVolume(name)
	}
	// Other storages take a snapshot at once and without space.
	copies := e.Storage == kindDevice || e.Storage == kindDirectory
	var err error
	if snapshot == "" && copies && (e.Storage == kindDevice || len(s.mountedBy(e)) == 0) {
		err = s.exportUnused(ctx, name, e, w)
	} else {
		err = s.exportSnapshot(ctx, name, snapshot, w, freeze)
	}
	if err != nil {
		return fmt.Errorf("export volume %s: %w", name, err)
	}
	return nil
}

// exportPrefix begins the names of exports in the list of a volume's users.
const exportPrefix = "export-"

// exportUnused exports a volume that no container has mounted. The export fails if one mounts it
// meanwhile, because containers do not wait for exports.
func (s *Store) exportUnused(ctx context.Context, name string, e *entry, w io.Writer) (err error) {
	user := exportPrefix + NewName()[:12]
	path, err := s.Mount(ctx, name, user)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	s.mu.Lock()
	e.exports[user] = cancel
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		delete(e.exports, user)
		s.mu.Unlock()
		cancel(nil)
		_, unmountErr := s.Unmount(context.WithoutCancel(ctx), name, user)
		s.Release(name, user)
		err = errors.Join(err, unmountErr)
	}()
	for _, other := range s.mountedBy(e) {
		if !strings.HasPrefix(other, exportPrefix) {
			return fault.Conflict("container %s uses it, and its data cannot have snapshots: stop the container first", other)
		}
	}
	err = s.archive(ctx, name, path, w)
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return err
}

// exportSnapshot exports a snapshot, or a temporary one if the name is "".
func (s *Store) exportSnapshot(ctx context.Context, name, snapshot string, w io.Writer, freeze Freeze) error {
	e, unlock, err := s.lockSnapshots(ctx, name)
	if err != nil {
		return err
	}
	defer func() { unlock() }()
	if snapshot == "" {
		snap, err := s.take(ctx, name, e, Snapshot{Name: temporaryName()}, freeze)
		if err != nil {
			return err
		}
		snapshot = snap.Name
	} else if err := s.checkExists(ctx, name, e, snapshot); err != nil {
		return err
	}
	dir, release, err := s.openSnapshot(ctx, name, e, snapshot)
	if err != nil {
		return err
	}
	s.read(e, snapshot, 1)
	unlock() // a slow client must not delay other snapshots
	err = s.archive(ctx, name, dir, w)
	unlock = s.history.Lock(name)
	s.read(e, snapshot, -1)
	err = errors.Join(err, release())
	if _, ok := s.findSnapshot(e, snapshot); ok && temporary(snapshot) {
		err = errors.Join(err, s.dropSnapshot(context.WithoutCancel(ctx), name, e, snapshot))
	}
	return err
}

// read counts the exports that read a snapshot.
func (s *Store) read(e *entry, snapshot string, change int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.reading[snapshot] += change; e.reading[snapshot] == 0 {
		delete(e.reading, snapshot)
	}
}

// exported reports whether an export reads a snapshot, or any if the name is "".
func (s *Store) exported(e *entry, snapshot string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return e.reading[snapshot] > 0 || snapshot == "" && len(e.reading) > 0
}

// archive writes a directory with the data of a volume as a tar archive. Its names begin with "./".
func (s *Store) archive(ctx context.Context, name, path string, w io.Writer) error {
	v, err := s.Get(name)
	if err != nil {
		return err
	}
	files, err := openFiles(path)
	if err != nil {
		return err
	}
	if err = writeMarks(w, replica.MarksIn(v.Labels)); err == nil {
		err = files.Archive(ctx, "/.", w)
	}
	return errors.Join(err, files.Close())
}

// UpdateLabels removes labels of a volume, and then adds others or changes them.
func (s *Store) UpdateLabels(ctx context.Context, name string, remove []string, add map[string]string) (Volume, error) {
	e := s.get(name)
	if e == nil {
		return Volume{}, s.noVolume(name)
	}
	err := s.exclusively(ctx, name, func() error {
		if err := e.usable(name); err != nil {
			return err
		}
		labels := make(map[string]string, len(e.Labels)+len(add))
		maps.Copy(labels, e.Labels)
		for _, label := range remove {
			delete(labels, label)
		}
		maps.Copy(labels, add)
		if maps.Equal(labels, e.Labels) {
			return nil
		}
		if err := CheckLabels(labels, e.Options); err != nil {
			return err
		}
		return s.rewrite(name, e, func(r *record) { r.Labels = labels })
	})
	if err != nil {
		return Volume{}, fmt.Errorf("change the labels of volume %s: %w", name, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changed.Notify()
	return s.volume(name, e), nil
}
