// SPDX-License-Identifier: BSD-2-Clause

package raft

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	hraft "github.com/hashicorp/raft"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/store/limits"
	"satld/internal/store/storepeek"
)

// A snapshot is a header (magic, index of the last command) followed by chunks.
// Each chunk is a length (u32) and an encoded api.StoreSnapshot with some of
// the objects; a length of 0 ends the snapshot. Decoding the chunks one after
// the other into the same message merges them. hashicorp/raft's snapshot store
// keeps a checksum of the file.
const (
	snapshotMagic = "satlsnap"
	// chunkObjects is the maximum number of tasks in a chunk.
	chunkObjects = 16
)

// snapshot is the store at one index. The read transaction is an immutable
// view, so writing the snapshot does not block the log.
type snapshot struct {
	view  store.ReadTx
	index uint64
}

// Snapshot implements hraft.FSM.
func (f *fsm) Snapshot() (hraft.FSMSnapshot, error) {
	s := &snapshot{index: f.version()}
	f.store.View(func(tx store.ReadTx) { s.view = tx })
	return s, nil
}

// Release implements hraft.FSMSnapshot.
func (s *snapshot) Release() {}

// Persist implements hraft.FSMSnapshot.
func (s *snapshot) Persist(sink hraft.SnapshotSink) error {
	// store.Save would hold a deep copy of everything.
	tx := s.view
	all := &api.StoreSnapshot{
		Nodes: storepeek.Nodes(tx), Services: storepeek.Services(tx), Tasks: storepeek.Tasks(tx),
		Secrets: storepeek.Secrets(tx), Configs: storepeek.Configs(tx),
	}
	var errs [5]error
	all.Networks, errs[0] = store.FindNetworks(tx, store.All)
	all.Clusters, errs[1] = store.FindClusters(tx, store.All)
	all.Resources, errs[2] = store.FindResources(tx, store.All)
	all.Extensions, errs[3] = store.FindExtensions(tx, store.All)
	all.Volumes, errs[4] = store.FindVolumes(tx, store.All)
	if err := errors.Join(errs[:]...); err != nil {
		return fmt.Errorf("read the store: %w", err)
	}
	return writeSnapshot(sink, s.index, all)
}

func writeSnapshot(w io.Writer, index uint64, all *api.StoreSnapshot) error {
	out := bufio.NewWriterSize(w, 64<<10)
	head := binary.BigEndian.AppendUint64([]byte(snapshotMagic), index)
	if _, err := out.Write(head); err != nil {
		return err
	}
	for _, part := range split(all) {
		b, err := part.Marshal()
		if err != nil {
			return fmt.Errorf("encode the store: %w", err)
		}
		if len(b) == 0 {
			continue
		}
		if _, err := out.Write(binary.BigEndian.AppendUint32(nil, uint32(len(b)))); err != nil {
			return err
		}
		if _, err := out.Write(b); err != nil {
			return err
		}
	}
	if _, err := out.Write(make([]byte, 4)); err != nil {
		return err
	}
	return out.Flush()
}

// split puts the tasks into chunks of at most chunkObjects, and everything else into one
// chunk.
func split(all *api.StoreSnapshot) []*api.StoreSnapshot {
	rest := *all
	rest.Tasks = nil
	parts := []*api.StoreSnapshot{&rest}
	for tasks := range slices.Chunk(all.Tasks, chunkObjects) {
		parts = append(parts, &api.StoreSnapshot{Tasks: tasks})
	}
	return parts
}

// readSnapshot decodes a snapshot, and enters its tasks into an empty ledger.
func readSnapshot(r io.Reader, tasks *taskLedger) (index uint64, all *api.StoreSnapshot, err error) {
	in := bufio.NewReaderSize(r, 64<<10)
	head := make([]byte, len(snapshotMagic)+8)
	if _, err := io.ReadFull(in, head); err != nil {
		return 0, nil, fmt.Errorf("read header of snapshot: %w", err)
	}
	if string(head[:len(snapshotMagic)]) != snapshotMagic {
		return 0, nil, errors.New("read snapshot: not a snapshot of satld")
	}
	index = binary.BigEndian.Uint64(head[len(snapshotMagic):])
	all = &api.StoreSnapshot{}
	for {
		var size [4]byte
		if _, err := io.ReadFull(in, size[:]); err != nil {
			return 0, nil, fmt.Errorf("read chunk of snapshot: %w", err)
		}
		n := binary.BigEndian.Uint32(size[:])
		if n == 0 {
			return index, all, nil
		}
		for left := int(n); left > 0; {
			known := len(all.Tasks)
			read, err := readObject(in, min(left, maxEntry), all)
			if err != nil {
				return 0, nil, fmt.Errorf("read chunk of snapshot: %w", err)
			}
			left -= read
			for _, t := range all.Tasks[known:] {
				tasks.shed(t)
				tasks.set(t, limits.Stored(t))
			}
		}
	}
}

// readObject adds the next object of a chunk to all, and returns its size of at most limit
// bytes. A whole chunk may not fit into memory.
func readObject(in *bufio.Reader, limit int, all *api.StoreSnapshot) (int, error) {
	// An object is a protobuf field: a tag of one byte, a length, and the content.
	head, err := in.Peek(1 + binary.MaxVarintLen32)
	if err != nil {
		return 0, err
	}
	length, n := binary.Uvarint(head[1:])
	if n <= 0 || uint64(1+n)+length > uint64(limit) {
		return 0, errors.New("an object has an invalid length")
	}
	field := make([]byte, 1+n+int(length))
	if _, err := io.ReadFull(in, field); err != nil {
		return 0, err
	}
	return len(field), all.Unmarshal(field)
}

// Restore implements hraft.FSM.
func (f *fsm) Restore(r io.ReadCloser) error {
	defer r.Close()
	tasks := newTaskLedger()
	index, all, err := readSnapshot(r, tasks)
	if err != nil {
		return err
	}
	// As in Apply, a waiting proposer holds the lock that store.Restore needs.
	f.mu.Lock()
	f.rejectWaiting()
	f.mu.Unlock()
	f.announce(index)
	err = f.store.Restore(all)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.applying = false
	if err != nil {
		return fmt.Errorf("restore the store: %w", err)
	}
	f.applied = index
	f.tasks.Store(tasks)
	return nil
}
