// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"

	"satld/internal/host/fstree"
	"satld/internal/host/unreadable"
	"satld/internal/model/diskspace"
	"satld/internal/util/keylock"
)

// layerStore has the unpacked layers, each once for all images. Whatever needs a
// layer holds it: an image, a container, a pull in progress. collect deletes the
// others.
type layerStore struct {
	dir    string // has a directory for each layer; see layer
	tmp    string // for layers that are being unpacked or deleted
	format fstree.Format
	log    *slog.Logger

	unreadable *unreadableFiles
	observer   observer

	unpacking keylock.Locks  // by diff ID
	deleting  sync.WaitGroup // counts calls of discard that are not done

	mu            sync.Mutex
	layers        map[string]layer // by diff ID
	holds         map[string]int   // by diff ID, also of layers that do not exist yet
	added, synced int              // how many layers were added, and how many of them are safely on disk
	deleted       int              // how many layers were moved to tmp
}

func (s *layerStore) path(diffID string) string { return filepath.Join(s.dir, hexOf(diffID)) }

// hold keeps layers from being deleted, whether or not they exist yet, until a
// call of release with the same IDs.
func (s *layerStore) hold(diffIDs []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range diffIDs {
		s.holds[id]++
	}
}

func (s *layerStore) release(diffIDs []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range diffIDs {
		if s.holds[id]--; s.holds[id] == 0 {
			delete(s.holds, id)
		}
	}
}

func (s *layerStore) get(diffID string) layer {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.layers[diffID]
}

func (s *layerStore) has(diffID string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.layers[diffID]
	return ok
}

// sizes returns the bytes of each of some layers.
func (s *layerStore) sizes(diffIDs []string) []int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	sizes := make([]int64, len(diffIDs))
	for i, id := range diffIDs {
		sizes[i] = s.layers[id].Size
	}
	return sizes
}

// totalSize returns the bytes of all layers.
func (s *layerStore) totalSize() (sum int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.layers {
		sum += l.Size
	}
	return sum
}

// tree is the files of an unpacked layer.
type tree struct {
	diffID string
	dir    string
}

func dirsOf(layers []tree) (dirs []string) {
	for _, l := range layers {
		dirs = append(dirs, l.dir)
	}
	return dirs
}

// trees returns the files of a stack of layers, lowest first. If an image
// contains a layer several times, only the uppermost occurrence is listed: it
// decides, and an overlay accepts a layer only once.
func (s *layerStore) trees(diffIDs []string) []tree {
	var trees []tree
	for i, id := range diffIDs {
		if !slices.Contains(diffIDs[i+1:], id) {
			trees = append(trees, tree{diffID: id, dir: filepath.Join(s.path(id), layerDiff)})
		}
	}
	return trees
}

// ensure makes sure that a layer exists, which the caller holds. If it is
// missing, ensure unpacks what open returns; concurrent callers wait for the
// first. existed reports that nothing had to be read.
func (s *layerStore) ensure(ctx context.Context, diffID string, open func(context.Context) (io.ReadCloser, error)) (existed bool, err error) {
	if s.has(diffID) {
		return true, nil
	}
	unlock, err := s.unpacking.LockContext(ctx, diffID)
	if err != nil {
		return false, err
	}
	defer unlock()
	if s.has(diffID) {
		return true, nil
	}
	archive, err := open(ctx)
	if err != nil {
		return false, err
	}
	defer archive.Close()
	dir, l, err := unpackLayer(ctx, s.tmp, diffID, s.format, s.observer.pace(ctx, archive))
	if err != nil {
		return false, err
	}
	return false, s.add(dir, l)
}

// unpack adds the layer in archive and returns its diff ID. The layer is held.
func (s *layerStore) unpack(ctx context.Context, archive io.Reader) (diffID string, err error) {
	dir, l, err := unpackLayer(ctx, s.tmp, "", s.format, s.observer.pace(ctx, archive))
	if err != nil {
		return "", err
	}
	s.hold([]string{l.DiffID})
	if err := s.add(dir, l); err != nil {
		s.release([]string{l.DiffID})
		return "", err
	}
	return l.DiffID, nil
}

// add moves an unpacked layer from dir into the store, or deletes dir if the
// store has that layer.
func (s *layerStore) add(dir string, l layer) error {
	added, err := s.move(dir, l)
	if !added {
		err = errors.Join(err, fstree.Remove(dir))
	}
	if err != nil {
		return fmt.Errorf("storing layer %s: %w", l.DiffID, err)
	}
	return nil
}

// move moves an unpacked layer from dir into the store, unless the store has it.
func (s *layerStore) move(dir string, l layer) (added bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, exists := s.layers[l.DiffID]; exists {
		return false, nil
	}
	if err := os.Rename(dir, s.path(l.DiffID)); err != nil {
		return false, err
	}
	s.layers[l.DiffID] = l
	s.added++
	return true, nil
}

// discard deletes a directory in tmp in the background.
func (s *layerStore) discard(dir string) {
	s.deleting.Go(func() {
		if err := fstree.Remove(dir); err != nil {
			s.log.Warn("cannot delete an unused layer; the next start retries", "err", err)
		}
	})
}

// sync returns once all layers of the store are safely on disk.
func (s *layerStore) sync() error {
	s.mu.Lock()
	added, synced := s.added, s.synced
	s.mu.Unlock()
	if added == synced {
		return nil
	}
	if err := syncFS(s.dir); err != nil {
		return fmt.Errorf("writing layers to disk: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.synced = max(s.synced, added)
	return nil
}

// collect deletes the layers that nothing holds, and returns their diff IDs.
// Failures are logged; the next start retries them.
func (s *layerStore) collect() (gone []string) {
	dirs, gone := s.unlinkUnused()
	for _, d := range dirs {
		if err := fstree.Remove(d); err != nil {
			s.log.Warn("cannot delete an unused layer; the next start retries", "err", err)
		}
	}
	return gone
}

// unlinkUnused moves each unused layer to tmp in one step, so that none is ever
// found half-deleted, and returns the new paths.
func (s *layerStore) unlinkUnused() (dirs, gone []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(s.layers)) {
		if s.holds[id] > 0 {
			continue
		}
		s.deleted++
		away := filepath.Join(s.tmp, "gone-"+strconv.Itoa(s.deleted))
		err := os.Rename(s.path(id), away)
		if diskspace.IsFull(err) {
			// A new name needs space. No image has the layer, so Open deletes what a crash leaves of it.
			delete(s.layers, id)
			err = fstree.Remove(s.path(id))
		}
		if err != nil {
			s.log.Warn("cannot delete an unused layer; the next start retries", "err", err)
			continue
		}
		delete(s.layers, id)
		dirs, gone = append(dirs, away), append(gone, id)
	}
	return dirs, gone
}

// restore finds the layers on disk. It rebuilds missing and damaged records: the
// files of a layer are complete, because they were on disk before the index named
// an image with it.
func (s *layerStore) restore() error {
	dirs, err := os.ReadDir(s.dir)
	if err != nil {
		return err
	}
	for _, d := range dirs {
		id := "sha256:" + d.Name()
		if !isID(id) {
			s.log.Warn("ignoring unknown file among the layers", "path", filepath.Join(s.dir, d.Name()))
			continue
		}
		l, err := readLayer(s.path(id), id)
		if isDamage(err) || unreadable.Is(err) { // a bad sector stays bad, and rebuilding the record loses nothing
			l, err = s.rebuild(id, err)
		}
		if unreadable.Is(err) {
			s.unreadable.add(s.path(id), err)
			l, err = layer{DiffID: id, Format: s.format}, nil
		}
		if errors.Is(err, errNoFiles) {
			s.log.Error("files of a layer are missing; dropping images that need it", "layer", id)
			if err := fstree.Remove(s.path(id)); err != nil { // a pull restores it
				return err
			}
			continue
		}
		if err != nil {
			return fmt.Errorf("reading layer %s: %w", id, err)
		}
		if l.Format != s.format {
			return fmt.Errorf("layer %s has format %q, not %q: the state directory belongs to another operating system", id, l.Format, s.format)
		}
		s.layers[id] = l
	}
	return nil
}

// readLayer reads the record of layer id in dir.
func readLayer(dir, id string) (l layer, err error) {
	data, err := os.ReadFile(filepath.Join(dir, layerMeta))
	if err != nil {
		return layer{}, err
	}
	if err := json.Unmarshal(data, &l); err != nil {
		return layer{}, &damageError{err}
	}
	if l.DiffID != id || l.Format == "" {
		return layer{}, &damageError{fmt.Errorf("it describes layer %q in format %q", l.DiffID, l.Format)}
	}
	return l, nil
}

var errNoFiles = errors.New("the layer has no files")

// rebuild writes a new record for a layer from what is in its directory. It
// returns errNoFiles if the files are gone.
func (s *layerStore) rebuild(id string, damage error) (layer, error) {
	dir := s.path(id)
	diff := filepath.Join(dir, layerDiff)
	if _, err := os.Lstat(diff); errors.Is(err, os.ErrNotExist) {
		return layer{}, errNoFiles
	}
	size, err := fstree.Size(diff)
	if err != nil {
		return layer{}, err
	}
	aside, err := setAside(filepath.Join(dir, layerMeta))
	if err != nil {
		return layer{}, err
	}
	l := layer{DiffID: id, Size: size, Format: s.format}
	if err := l.write(dir); err != nil {
		return layer{}, err
	}
	s.log.Error("rebuilt the damaged record of a layer", "layer", id, "damaged_file", aside, "err", damage)
	return l, nil
}
