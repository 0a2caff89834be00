// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/containerd/errdefs"

	"satld/internal/host/fstree"
	"satld/internal/host/mounttable"
	"satld/internal/util/fault"
	"satld/volume/mirror"
)

// formatFiles is the format for all pairs of storages: package mirror reads the files and writes them.
// The other formats have the name of a storage, which sends its own snapshots.
const formatFiles = "files"

// Formats returns the formats that this node can receive, best first.
func (s *Store) Formats() []string {
	if s.kind == kindDirectory {
		return []string{formatFiles}
	}
	return []string{s.kind, formatFiles}
}

// Sender sends a volume in passes, each with what has changed since the last one. Containers may
// use the volume until the last pass. Its snapshots are sent, too.
type Sender struct {
	store                *Store
	volume, move, format string

	// The lock of the move protects these.
	source    mirror.Source
	last      sentPass // the last one, which may have failed
	confirmed sentPass // the last one that the other node has
}

// passPrefix begins the names of the snapshots of passes.
const passPrefix = temporaryPrefix + "pass-"

// sentPass is a pass, complete or not.
type sentPass struct {
	number    int // 0: there was none
	complete  bool
	snapshot  string // of the pass, in the storage's own format
	snapshots []Snapshot
}

// Send returns the sender of a move, which is new if this is the first call for it. formats are those
// that the other node's Receive understands. Volumes whose data is stored elsewhere cannot move: that is
// an errdefs.ErrFailedPrecondition.
func (s *Store) Send(ctx context.Context, name, moveID string, formats []string) (*Sender, error) {
	if err := checkMoveID(moveID); err != nil {
		return nil, err
	}
	unlock, err := s.lockMove(ctx, moveID)
	if err != nil {
		return nil, err
	}
	defer unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if sender := s.senders[moveID]; sender != nil {
		return sender, nil
	}
	e := s.volumes[name]
	if e == nil {
		return nil, s.noVolume(name)
	}
	if e.move != moveID || e.removing {
		if err := e.usable(name); err != nil {
			return nil, err
		}
	}
	if s.sender(name) != nil {
		return nil, fault.Conflict("volume %s is moving already", name)
	}
	format := e.Storage
	switch {
	case e.Storage == kindDevice:
		return nil, errdefs.ErrFailedPrecondition.WithMessage("volume " + name + " is stored elsewhere: create it on the other node with the same options, and remove it here")
	case e.Storage == kindDirectory || !slices.Contains(formats, e.Storage):
		format = formatFiles
	}
	if !slices.Contains(formats, format) {
		return nil, errdefs.ErrFailedPrecondition.WithMessage("the other node cannot receive volume " + name + ": update its satld")
	}
	sender := &Sender{store: s, volume: name, move: moveID, format: format}
	s.senders[moveID] = sender
	return sender, nil
}

// sender returns the sender of a volume, or nil. The caller holds the lock.
func (s *Store) sender(name string) *Sender {
	for _, sender := range s.senders {
		if sender.volume == name {
			return sender
		}
	}
	return nil
}

// Pass writes a pass, and returns the bytes that it has written. received is how many passes of this
// Sender the other node's Receive has returned nil for. After an error, the next pass continues after
// the last one that arrived.
func (s *Sender) Pass(ctx context.Context, received int, w io.Writer) (int64, error) {
	unlock, err := s.store.lockMove(ctx, s.move)
	if err != nil {
		return 0, err
	}
	defer unlock()
	out := newPartWriter(w)
	if err := s.pass(ctx, received, out); err != nil {
		return out.total, fmt.Errorf("send volume %s: %w", s.volume, err)
	}
	return out.total, nil
}

func (s *Sender) pass(ctx context.Context, received int, out *partWriter) error {
	e := s.store.get(s.volume)
	if e == nil {
		return fault.NotFound("no such volume")
	}
	s.store.mu.Lock()
	r, err := e.record, e.usable(s.volume)
	s.store.mu.Unlock()
	if err != nil && (r.removing || r.move != s.move) {
		return err
	}
	path := s.store.data(s.volume)
	if e.Storage == kindZFS { // its path may be empty, or show a backup
		if err := s.store.exclusively(ctx, s.volume, func() error { return s.store.zfs.mount(ctx, path) }); err != nil {
			return err
		}
	}
	if err := cmp.Or(s.store.storage(e).check(ctx, path), checkNothingMounted(path)); err != nil { // otherwise nothing would arrive
		return err
	}
	if err := s.confirm(received); err != nil {
		return err
	}
	now := sentPass{number: received + 1}
	if s.format != formatFiles {
		now.snapshot = passPrefix + strconv.Itoa(now.number)
	}
	if now.snapshots, err = s.snapshot(ctx, e, now.snapshot); err != nil {
		return err
	}
	s.last = now
	if err := s.write(ctx, e, out); err != nil {
		return err
	}
	s.last.complete = true
	return nil
}

// confirm records how many passes the other node has.
func (s *Sender) confirm(received int) error {
	arrived := received == s.last.number && s.last.complete
	switch {
	case arrived:
		s.confirmed = s.last
	case received != s.confirmed.number:
		return fault.Invalid("the other node cannot have %d passes: the last one was number %d", received, s.last.number)
	}
	if s.last.number > 0 {
		s.source.Confirm(arrived)
	}
	return nil
}

// lockSnapshots is like Store.lockSnapshots, but also accepts a departing volume.
func (s *Sender) lockSnapshots(ctx context.Context, e *entry) (unlock func(), err error) {
	unlock, err = s.store.history.LockContext(ctx, s.volume)
	if err != nil || e.Pending == nil {
		return unlock, err
	}
	if err := s.store.settle(ctx, s.volume, e, *e.Pending); err != nil {
		unlock()
		return nil, err
	}
	return unlock, nil
}

// snapshot takes a snapshot for a pass, unless the name is "", and returns the older ones that users see.
// It deletes those of earlier passes, except the one that the new pass is based on: an old one with the same
// name is never used again. It waits for a snapshot that is being taken: otherwise Depart would, with the
// tasks stopped.
func (s *Sender) snapshot(ctx context.Context, e *entry, name string) (older []Snapshot, err error) {
	unlock, err := s.lockSnapshots(ctx, e)
	if err != nil {
		return nil, err
	}
	defer unlock()
	if name == "" {
		return s.store.Snapshots(s.volume)
	}
	if _, ok := s.store.findSnapshot(e, s.confirmed.snapshot); !ok { // a rollback has deleted it: start again
		s.confirmed.snapshot, s.confirmed.snapshots = "", nil
	}
	for _, snap := range slices.Clone(e.Snapshots) {
		if strings.HasPrefix(snap.Name, passPrefix) && snap.Name != s.confirmed.snapshot {
			if err := s.store.dropSnapshot(ctx, s.volume, e, snap.Name); err != nil {
				return nil, err
			}
		}
	}
	if _, err := s.store.take(ctx, s.volume, e, Snapshot{Name: name}, nil); err != nil {
		return nil, err
	}
	return s.store.Snapshots(s.volume)
}

// write sends the header, the snapshots that the other node does not have, and then the present data.
func (s *Sender) write(ctx context.Context, e *entry, out *partWriter) error {
	s.store.mu.Lock()
	r := e.record
	s.store.mu.Unlock()
	base := s.confirmed.snapshot
	h := passHeader{Format: s.format, Number: s.last.number, Base: s.confirmed.number, Record: r}
	if h.Record.Pending = nil; s.format != formatFiles && base == "" {
		h.Base = 0
	}
	for _, snap := range s.last.snapshots {
		h.Keep = append(h.Keep, snap.Name)
		if !slices.ContainsFunc(s.confirmed.snapshots, func(has Snapshot) bool { return has.Name == snap.Name && has.Created.Equal(snap.Created) }) {
			h.Steps = append(h.Steps, snap.Name)
		}
	}
	for _, temporary := range []string{base, s.last.snapshot} {
		if temporary != "" {
			h.Keep = append(h.Keep, temporary)
		}
	}
	h.Steps = append(h.Steps, s.last.snapshot)
	if h.Base == 0 {
		var err error
		if h.Space, err = fstree.Space(ctx, s.store.data(s.volume)); err != nil {
			return err
		}
	}
	data, err := json.Marshal(h)
	if err != nil {
		return err
	}
	if _, err := out.Write(data); err != nil {
		return err
	}
	if err := out.end(); err != nil {
		return err
	}
	for _, step := range h.Steps {
		if err := s.step(ctx, e, r.move != "", step, base, out); err != nil {
			return err
		}
		if err := out.end(); err != nil {
			return err
		}
		base = step
	}
	return nil
}

// step sends one snapshot, or the data itself if the name is "". frozen means that no container can
// change that.
func (s *Sender) step(ctx context.Context, e *entry, frozen bool, name, base string, out io.Writer) (err error) {
	path := s.store.data(s.volume)
	if name == "" {
		tree, err := liveTree(path, frozen)
		if err != nil {
			return err
		}
		return s.source.Send(ctx, tree, out)
	}
	s.store.read(e, name, 1) // it cannot be removed
	defer s.store.read(e, name, -1)
	if s.format != formatFiles {
		return s.store.storage(e).send(ctx, path, name, base, out)
	}
	snap, ok := s.store.findSnapshot(e, name)
	if !ok {
		return noSnapshot(s.volume, name)
	}
	dir, release, err := s.store.openSnapshot(ctx, s.volume, e, name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, release()) }()
	// The volume may have been written to at that moment.
	return s.source.Send(ctx, mirror.Tree{Path: dir, Settled: snap.Created.Add(-longWrite).UnixNano()}, out)
}

// liveTree returns the tree at path, which containers may change, unless it is frozen.
func liveTree(path string, frozen bool) (mirror.Tree, error) {
	settled, err := settledTime(path, frozen)
	return mirror.Tree{Path: path, Settled: settled, Flush: flushFile}, err
}

// checkNothingMounted returns an errdefs.ErrFailedPrecondition if other file systems are mounted in the
// data: they do not move with it.
func checkNothingMounted(path string) error {
	mounts, err := mounttable.MountedBelow(path)
	mounts = slices.DeleteFunc(mounts, func(point string) bool { return point == path })
	if err != nil || len(mounts) == 0 {
		return err
	}
	return errdefs.ErrFailedPrecondition.WithMessage("it has mounts in it: unmount " + strings.Join(mounts, ", ") + " first")
}
