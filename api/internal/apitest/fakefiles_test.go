// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"context"
	"io"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"

	"satld/executor"
	"satld/image"
	"satld/internal/host/fstree"
	"satld/volume"
)

// fakeFiles implements the file operations of Containers. Methods whose field is nil
// return ErrNotFound.
type fakeFiles struct {
	stat    func(path string) (container.PathStat, error)
	archive func(path string, w io.Writer) error
	extract func(path string, archive io.Reader, o executor.CopyOptions) error
	changed []fstree.Change
	commit  func(executor.CommitRequest) (string, error)
}

func (f *fakeFiles) StatFile(_ context.Context, id, path string) (container.PathStat, error) {
	if f.stat == nil {
		return container.PathStat{}, noContainer(id)
	}
	return f.stat(path)
}

func (f *fakeFiles) CopyFrom(ctx context.Context, id, path string, begin func(container.PathStat) io.Writer) error {
	stat, err := f.StatFile(ctx, id, path)
	if err != nil {
		return err
	}
	return f.archive(path, begin(stat))
}

func (f *fakeFiles) CopyTo(_ context.Context, id, path string, archive io.Reader, o executor.CopyOptions) error {
	if f.extract == nil {
		return noContainer(id)
	}
	return f.extract(path, archive, o)
}

func (f *fakeFiles) Export(_ context.Context, id string, w io.Writer) error {
	if f.archive == nil {
		return noContainer(id)
	}
	return f.archive("", w)
}

func (f *fakeFiles) Changes(_ context.Context, id string) ([]fstree.Change, error) {
	if id == "" || f.stat == nil {
		return nil, noContainer(id)
	}
	return f.changed, nil
}

func (f *fakeFiles) Commit(_ context.Context, id string, req executor.CommitRequest) (string, error) {
	if f.commit == nil {
		return "", noContainer(id)
	}
	return f.commit(req)
}

// EnsureImage finds no image.
func (f *fakeFiles) EnsureImage(_ context.Context, ref, _, _ string) (image.Image, error) {
	return image.Image{}, errdefs.ErrNotFound.WithMessage("No such image: " + ref)
}

// fakeSnapshots takes snapshots of volumes that no container uses.
type fakeSnapshots struct{ volumes *volume.Store }

func (f fakeSnapshots) SnapshotVolume(ctx context.Context, name string, snap volume.Snapshot) (volume.Snapshot, error) {
	return f.volumes.Snapshot(ctx, name, snap, nil)
}

func (f fakeSnapshots) CloneVolume(ctx context.Context, name, snapshot string, to volume.Spec) (volume.Volume, error) {
	return f.volumes.Clone(ctx, name, snapshot, to, nil)
}

func (f fakeSnapshots) ExportVolume(ctx context.Context, name, snapshot string, w io.Writer) error {
	return f.volumes.Export(ctx, name, snapshot, w, nil)
}
