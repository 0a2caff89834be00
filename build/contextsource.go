// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/moby/buildkit/cache"
	"github.com/moby/buildkit/session"
	"github.com/moby/buildkit/solver"
	"github.com/moby/buildkit/source"
	"github.com/moby/buildkit/source/local"
	"github.com/opencontainers/go-digest"
	"github.com/tonistiigi/fsutil"

	"satld/internal/util/loop"
)

// contextSource transfers directories from clients, most of whose files may still be here from the last build.
// In a directory that has changed since, BuildKit then leaves the time of the transfer. contextSource makes the
// times independent of earlier builds: each directory is as old as the newest file or directory in it.
type contextSource struct{ source.Source }

// Resolve implements source.Source.
func (s contextSource) Resolve(ctx context.Context, id source.Identifier, sessions *session.Manager, v solver.Vertex) (source.SourceInstance, error) {
	// The frontend asks for build files and ignore files with DiffNone.
	if dir, ok := id.(*local.LocalIdentifier); ok && dir.Differ == fsutil.DiffNone {
		more := *dir
		more.FollowPaths = withFallbacks(dir.FollowPaths)
		id = &more
	}
	if dir, ok := id.(*local.LocalIdentifier); ok && !namesDirectory(ctx, sessions, dir.SessionID) {
		whole := *dir
		whole.Differ = fsutil.DiffNone
		id = &whole
	}
	i, err := s.Source.Resolve(ctx, id, sessions, v)
	return clientContext{i}, err
}

// namesDirectory reports whether a session's key identifies the directory of its context, so that files of the same
// size and time need no second transfer. satl and docker up to 20.10 send a digest of the path. buildx sends only
// the last name in it, which other projects may have too.
func namesDirectory(ctx context.Context, sessions *session.Manager, id string) bool {
	c, err := sessions.Get(ctx, id, true)
	return err == nil && c != nil && digest.SHA256.Validate(c.SharedKey()) == nil
}

type clientContext struct{ source.SourceInstance }

// Snapshot implements source.SourceInstance.
func (c clientContext) Snapshot(ctx context.Context, job solver.JobContext) (_ cache.ImmutableRef, err error) {
	ref, err := c.SourceInstance.Snapshot(ctx, job)
	if err != nil {
		// fsutil does not close the files that it was writing. They keep their space until their finalizers run.
		runtime.GC()
	}
	if err != nil || ref == nil {
		return ref, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(fmt.Errorf("updating the context's directories: %w", err), ref.Release(context.WithoutCancel(ctx)))
		}
	}()
	files, err := ref.Mount(ctx, true, sessionsOf(job))
	if err != nil {
		return nil, err
	}
	mounts, release, err := files.Mount()
	if err != nil {
		return nil, err
	}
	_, dirs, err := dateDirectories(mounts[0].Source)
	if err == nil {
		err = rehashDirectories(ctx, ref, mounts[0].Source, dirs)
	}
	if err := errors.Join(err, release()); err != nil {
		return nil, err
	}
	return ref, nil
}

// dateDirectories sets the times of all directories below dir. It returns the latest of what is directly in dir, and these directories.
func dateDirectories(dir string) (latest time.Time, dirs []contextDir, err error) {
	latest = time.Unix(0, 0)
	entries, err := os.ReadDir(dir)
	if err != nil {
		return latest, nil, err
	}
	for _, e := range entries {
		info, err := e.Info()
		if err != nil {
			return latest, nil, err
		}
		at := info.ModTime()
		if e.IsDir() {
			path := filepath.Join(dir, e.Name())
			var inner []contextDir
			if at, inner, err = dateDirectories(path); err == nil {
				err = os.Chtimes(path, at, at)
			}
			if err != nil {
				return latest, nil, err
			}
			dirs = append(append(dirs, contextDir{path, info.Mode()}), inner...)
		}
		latest = loop.Later(latest, at)
	}
	return latest, dirs, nil
}
