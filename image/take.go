// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"satld/internal/host/fstree"
)

// take commits a root by making its upper directory the new layer, so that nothing is copied. It returns
// false if the changes must be copied: the root is mounted, or its changes have another form than a layer.
func (b *BuildRoots) take(ctx context.Context, id string) (committed bool, err error) {
	unlock, err := b.busy.LockContext(ctx, id)
	if err != nil {
		return false, err
	}
	defer unlock()
	r, err := b.get(id)
	if err != nil || r.Committed {
		return r.Committed, err
	}
	store, source := b.store.layers, b.maker(r).changes(b.path(id))
	if r.damaged || r.users > 0 || !source.Upper || !exists(source.Dir) {
		return false, nil
	}
	diff, err := fstree.Compare(ctx, source, dirsOf(store.trees(r.Layers)))
	if err != nil || !diff.Finishable() {
		return false, err
	}
	begin, err := b.begin(id)
	if err != nil {
		return false, err
	}
	if err := diff.SteadyTimes(begin); err != nil {
		return false, err
	}
	dir, err := os.MkdirTemp(store.tmp, "layer-")
	if err != nil {
		return false, fmt.Errorf("storing layer: %w", err)
	}
	moved := false
	defer func() {
		if !moved {
			store.discard(dir)
		}
	}()
	l, err := finishLayer(ctx, dir, diff, store.format)
	if err != nil {
		return false, err
	}
	store.hold([]string{l.DiffID})
	defer store.release([]string{l.DiffID})
	next := r
	next.Layers, next.Committed = append(slices.Clone(r.Layers), l.DiffID), true
	// If satld is killed between these steps, the record names a layer that is missing: the root is damaged,
	// and not one without changes.
	if err := b.write(id, next); err != nil {
		return false, err
	}
	files := filepath.Join(dir, layerDiff)
	if err = os.Rename(source.Dir, files); err == nil {
		if moved, err = store.move(dir, l); err != nil {
			err = errors.Join(err, os.Rename(files, source.Dir))
		}
	}
	if err != nil {
		return false, errors.Join(fmt.Errorf("storing layer %s: %w", l.DiffID, err), b.write(id, r))
	}
	b.set(id, next)
	return true, b.unmount(ctx, id, next) // deletes the rest of the root
}

// finishLayer makes the files of an upper directory those of a layer, and writes everything else of the layer to
// dir.
func finishLayer(ctx context.Context, dir string, diff *fstree.Diff, format fstree.Format) (layer, error) {
	split, err := os.Create(filepath.Join(dir, layerSplit))
	if err != nil {
		return layer{}, err
	}
	defer split.Close()
	record := newArchiveRecord(split)
	l := layer{Format: format}
	sum := sha256.New() // takes longer than everything else of large files, so it has a thread of its own
	err = piped(func(w io.Writer) (err error) {
		record.archive = w
		l.Size, err = diff.Finish(ctx, record, record.file)
		return cmp.Or(err, record.close())
	}, func(archive io.Reader) error {
		_, err := io.Copy(sum, archive)
		return err
	})
	if err != nil {
		return layer{}, err
	}
	l.DiffID = "sha256:" + hex.EncodeToString(sum.Sum(nil))
	return l, l.write(dir)
}
