// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	dockerevents "github.com/docker/docker/api/types/events"

	"satld/internal/host/command"
	"satld/internal/host/meter"
	"satld/internal/host/platform"
	"satld/internal/host/unreadable"
	"satld/internal/model/events"
	"satld/internal/util/fault"
	"satld/internal/util/keylock"
	"satld/internal/util/loop"
)

// Config configures a Store.
type Config struct {
	StateDir string
	ZFSRoot  string      // dataset for volumes on FreeBSD, such as zroot/satl; "" is none
	Events   *events.Log // nil: no events
	Logger   *slog.Logger

	run command.Runner // command.Run, except in tests
}

// Store holds the volumes of this node. It is safe for concurrent use.
type Store struct {
	dir    string // StateDir/volumes, without symbolic links
	events *events.Log
	log    *slog.Logger
	run    command.Runner
	kind   string // of the storage for new volumes
	zfs    datasets

	stateDir   string
	stateSpace gauge
	stateMeter *meter.Meter

	identity *identity
	missing  error // why there are no volumes: their file system is not mounted

	// These are locks by name, taken in this order.
	history keylock.Locks // held while snapshots are taken, used or removed
	busy    keylock.Locks // held during calls of the storage, except long ones for snapshots

	mu      sync.Mutex
	volumes map[string]*entry // by name
	changed loop.Signal       // when a volume appears or disappears

	arriving map[string]*entry  // volumes that come from other nodes, by name
	senders  map[string]*Sender // of volumes that leave, by the ID of the move
}

// entry is a volume in the Store's memory.
type entry struct {
	record                     // Labels, Options, Snapshots and Pending change with rewrite, removing with all locks held
	properties properties      // parsed from its options; both change with all locks held
	damaged    error           // its record cannot be read; its data is kept, and not used
	users      map[string]bool // containers that have it, by ID; true while it is mounted for them
	configured bool            // it is a dataset that this daemon has created, which keeps its properties

	unscheduled error // why the last scheduled snapshot failed
	space       gauge

	lost    bool                               // there was no record: its snapshots are not known yet
	writing sync.Mutex                         // held while the record is written again
	reading map[string]int                     // how many exports read a snapshot
	copies  map[Snapshot]string                // temporary snapshots that PrepareRollback has made of others
	exports map[string]context.CancelCauseFunc // exports of the data itself, which a container ends when it mounts it
}

func newEntry(r record, p properties, damaged error) *entry {
	return &entry{record: r, properties: p, damaged: damaged, users: make(map[string]bool),
		reading: make(map[string]int), copies: make(map[Snapshot]string), exports: make(map[string]context.CancelCauseFunc)}
}

// Open reads the volumes in the state directory.
func Open(cfg Config) (*Store, error) {
	s := &Store{stateDir: cfg.StateDir, events: cfg.Events, log: cmp.Or(cfg.Logger, slog.Default()), run: cfg.run, volumes: make(map[string]*entry),
		arriving: make(map[string]*entry), senders: make(map[string]*Sender)}
	s.stateMeter = meter.New(s.stateDir, s.log)
	if s.run == nil {
		s.run = command.Run
	}
	dir := filepath.Join(cfg.StateDir, "volumes")
	err := os.MkdirAll(dir, 0o700)
	if err == nil {
		s.dir, err = filepath.EvalSymlinks(dir)
	}
	if err != nil {
		return nil, fmt.Errorf("open volumes: %w", err)
	}
	s.kind, s.zfs = localKind(s.dir), newDatasets(cfg.ZFSRoot, cfg.StateDir, s.run)
	if cfg.ZFSRoot != "" {
		s.kind = kindZFS
	}
	s.identity = newIdentity(s.dir, cfg.StateDir)
	if s.missing = s.identity.check(); s.missing != nil {
		s.log.Error("containers with volumes cannot start", "err", s.missing)
		return s, nil
	}
	if err := s.sweepSubpaths(); err != nil {
		s.log.Warn("cannot remove mounts of an earlier daemon", "err", err)
	}
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, fmt.Errorf("open volumes: %w", err)
	}
	for _, e := range entries {
		if !e.IsDir() || CheckName(e.Name()) != nil { // such as lost+found
			continue
		}
		s.load(e.Name())
	}
	if err := s.compareKnown(); err != nil {
		s.log.Warn("cannot identify the volumes: if they are missing later, tasks start with empty ones", "err", err)
	}
	return s, nil
}

// load reads one volume. One whose record cannot be read is kept, but cannot be used.
func (s *Store) load(name string) {
	lost := false
	r, err := readRecord(s.path(name))
	if errors.Is(err, os.ErrNotExist) {
		// Usually the creation was interrupted, before there was any data.
		if s.removeUnfinished(name) {
			return
		}
		s.log.Warn("volume has data but no record: using it without labels and options", "volume", name)
		r, err = record{Storage: s.kindOfData(s.data(name))}, nil
		if st, statErr := os.Stat(s.path(name)); statErr == nil {
			r.Created = st.ModTime()
		}
		lost = true
	}
	p, optionsErr := parseOptions(r.Options, platform.OS)
	if err = cmp.Or(err, optionsErr); err != nil {
		s.log.Error("volume cannot be used; its data is kept", "volume", name, "err", err)
	}
	if r.Arrival != nil {
		s.arriving[name] = newEntry(r, p, err)
		return
	}
	if r.Pending == nil && err == nil && (lost || len(r.Snapshots) > 0) {
		r.Pending = &Snapshot{} // Resume looks which snapshots there are
	}
	e := newEntry(r, p, err)
	e.lost = lost
	s.volumes[name] = e
}

// Resume finishes the removals and changes of snapshots that an earlier daemon has begun. That can
// take long for large volumes. Until then their names are in use.
func (s *Store) Resume(ctx context.Context) {
	s.mountDatasets(ctx)
	s.mu.Lock()
	var begun, changed []string
	for name, e := range s.volumes {
		if e.removing {
			begun = append(begun, name)
		} else if e.move != "" { // Finish does it
			continue
		} else if e.Pending != nil {
			changed = append(changed, name)
		}
	}
	s.mu.Unlock()
	for _, name := range changed {
		if err := s.resumeSnapshots(ctx, name); err != nil {
			s.log.Warn("cannot finish the change of a snapshot", "volume", name, "err", err)
		}
	}
	for _, name := range begun {
		if err := s.Remove(ctx, name); err != nil && !errdefs.IsNotFound(err) {
			s.log.Warn("cannot finish the removal of a volume", "volume", name, "err", err)
		}
	}
}

// removeUnfinished removes a volume without a record, unless there is data in it.
func (s *Store) removeUnfinished(name string) bool {
	if _, err := os.Lstat(filepath.Join(s.path(name), directorySnapshots)); !errors.Is(err, os.ErrNotExist) {
		return false
	}
	if s.kind == kindZFS && !s.zfs.removeUnfinished(context.Background(), s.data(name)) {
		return false
	}
	if err := os.Remove(s.data(name)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return false
	}
	return s.removeDir(name) == nil
}

func (s *Store) path(name string) string { return filepath.Join(s.dir, name) }

// data returns the path of a volume's data.
func (s *Store) data(name string) string { return filepath.Join(s.dir, name, dataName) }

// Dir returns the directory that holds all volumes.
func (s *Store) Dir() string { return s.dir }

// storageOf returns the storage of a volume.
func (s *Store) storageOf(kind string, options map[string]string) storage {
	switch kind {
	case kindDevice:
		return newDevice(options, platform.OS, s.run, s.log)
	case kindBtrfs:
		return newBtrfs(s.run)
	case kindZFS:
		return s.zfs
	}
	return directories{}
}

// storage returns the volume's storage. It reads the options of devices only, because those of others can
// change at any time.
func (s *Store) storage(e *entry) storage {
	if e.Storage == kindDevice {
		return s.storageOf(e.Storage, e.Options)
	}
	return s.storageOf(e.Storage, nil)
}

// get returns the entry of a volume, or nil.
func (s *Store) get(name string) *entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.volumes[name]
}

// Get returns a volume.
func (s *Store) Get(name string) (Volume, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.volumes[name]
	if e == nil {
		return Volume{}, s.noVolume(name)
	}
	return s.volume(name, e), nil
}

// Warnings names the records of volumes that cannot be read.
func (s *Store) Warnings() (warnings []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, e := range s.volumes {
		if unreadable.Is(e.damaged) {
			warnings = append(warnings, unreadable.Warning(e.damaged, "volume "+name+" cannot be used"))
		}
	}
	slices.Sort(warnings)
	return warnings
}

// List returns all volumes, ordered by name.
func (s *Store) List() []Volume {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]Volume, 0, len(s.volumes))
	for _, name := range slices.Sorted(maps.Keys(s.volumes)) {
		list = append(list, s.volume(name, s.volumes[name]))
	}
	return list
}

// volume returns the state of a volume. The caller holds the lock.
func (s *Store) volume(name string, e *entry) Volume {
	v := Volume{
		Name: name, Storage: e.Storage, Labels: e.Labels, Options: e.Options, Created: e.Created,
		Path: s.data(name), Users: slices.Sorted(maps.Keys(e.users)), Moving: e.move != "" || s.sender(name) != nil, Problem: e.usable(name),
	}
	if e.Labels[LabelSchedule] != "" {
		v.ScheduleError = e.unscheduled
	}
	return v
}

// Create creates a volume. As in Docker, an existing one is returned as it is, even if spec has
// other labels or options. created reports whether it is new. user is the ID of the container
// that it is created for, or "": until Release, the volume cannot be removed.
func (s *Store) Create(ctx context.Context, spec Spec, user string) (v Volume, created bool, err error) {
	if spec.Name == "" {
		spec.Name = NewName()
		labels := map[string]string{AnonymousLabel: ""}
		maps.Copy(labels, spec.Labels)
		spec.Labels = labels
	}
	if err := s.checkSpec(spec); err != nil {
		return Volume{}, false, err
	}
	unlock, err := s.busy.LockContext(ctx, spec.Name)
	if err != nil {
		return Volume{}, false, err
	}
	defer unlock()
	e := s.get(spec.Name)
	if e == nil && spec.MustExist {
		return Volume{}, false, s.noVolume(spec.Name)
	}
	if e == nil {
		kind, p, err := s.plan(spec.Options)
		if err == nil {
			e, err = s.create(ctx, spec, kind, p, nil)
		}
		if err != nil {
			return Volume{}, false, fmt.Errorf("create %s: %w", spec.Name, err)
		}
		created = true
		s.add(spec.Name, e)
	} else if err := e.usable(spec.Name); err != nil {
		return Volume{}, false, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if user != "" {
		e.use(user, false)
	}
	return s.volume(spec.Name, e), created, nil
}

func (s *Store) checkSpec(spec Spec) error {
	return cmp.Or(CheckName(spec.Name), checkDriver(spec.Name, spec.Driver), CheckLabels(spec.Labels, spec.Options))
}

// add makes a new volume visible.
func (s *Store) add(name string, e *entry) Volume {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.volumes[name] = e
	s.publish(dockerevents.ActionCreate, name)
	return s.volume(name, e)
}

// create creates the data of a volume and then its record. If it fails, nothing is left. fill writes
// the data of a volume that does not begin empty. Until it is complete, the record says that the volume
// is being removed, so that the next daemon does that if this one is killed.
func (s *Store) create(ctx context.Context, spec Spec, kind string, p properties, fill func(store storage, path string) error) (*entry, error) {
	r := record{Storage: kind, Labels: spec.Labels, Options: spec.Options, Created: time.Now()}
	dir, store := s.path(spec.Name), s.storageOf(r.Storage, r.Options)
	err := s.makeDir(spec.Name)
	if errors.Is(err, os.ErrExist) && s.arrival(spec.Name) != nil {
		return nil, fault.Conflict("a volume with this name is moving to this node: wait for the end of the move")
	}
	if errors.Is(err, os.ErrExist) {
		return nil, fault.Conflict("%s exists, but is no volume: satld was started before it appeared, or could not remove it", dir)
	}
	if err != nil {
		return nil, err
	}
	mode := uint32(0o755)
	if fill == nil {
		err = store.create(ctx, s.data(spec.Name))
	} else {
		mode, r.removing = 0, true // the data has a mode
		if err = writeRecord(dir, r); err == nil {
			err = fill(store, s.data(spec.Name))
		}
	}
	if err == nil {
		err = store.configure(ctx, s.data(spec.Name), p)
	}
	if err == nil {
		err = p.setTop(s.data(spec.Name), mode)
	}
	if err == nil && fill == nil {
		err = writeRecord(dir, r)
	} else if err == nil {
		r.removing = false
		err = markRemoving(dir, false)
	}
	if err == nil {
		err = s.keepDir(spec.Name)
	}
	if err != nil {
		undoErr := store.destroy(context.WithoutCancel(ctx), s.data(spec.Name))
		if undoErr == nil {
			undoErr = s.removeDir(spec.Name)
		}
		return nil, errors.Join(err, undoErr)
	}
	e := newEntry(r, p, nil)
	e.configured = kind == kindZFS
	return e, nil
}

// usable returns an error if containers cannot use a volume.
func (e *entry) usable(name string) error {
	switch {
	case e.damaged != nil:
		return errdefs.ErrFailedPrecondition.WithMessage(fmt.Sprintf("volume %s cannot be used: %v", name, e.damaged))
	case e.removing && e.move != "":
		return fault.Conflict("volume %s has moved to another node, and is being removed from this one", name)
	case e.removing:
		return fault.Conflict("volume %s is being removed: repeat \"volume rm %s\" to finish that", name, name)
	case e.move != "":
		return fault.Conflict("volume %s is moving to another node: wait for the end of the move", name)
	}
	return nil
}

// setState changes the state of a volume: what is not in its record but in the record's name.
func (s *Store) setState(name string, e *entry, change func(*record)) error {
	return s.changeRecord(e, change, func(old, next record) error { return renameRecord(s.path(name), old, next) })
}

// Usage returns the bytes that the data of a volume takes on this node, without its snapshots.
func (s *Store) Usage(ctx context.Context, name string) (int64, error) {
	e := s.get(name)
	if e == nil {
		return 0, s.noVolume(name)
	}
	return s.storage(e).usage(ctx, s.data(name))
}

// Changed returns a channel that is closed when a volume is created, removed or moved, or gets other
// labels.
func (s *Store) Changed() <-chan struct{} {
	return s.changed.Next()
}

// publish reports that a volume was created or removed. The event has Docker's attributes.
// The caller holds the lock.
func (s *Store) publish(action dockerevents.Action, name string) {
	s.changed.Notify()
	if s.events != nil {
		s.events.Publish(events.Volume(action, name, map[string]string{"driver": Driver}))
	}
}
