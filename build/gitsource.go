// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"

	"github.com/moby/buildkit/cache"
	"github.com/moby/buildkit/client"
	"github.com/moby/buildkit/session"
	"github.com/moby/buildkit/snapshot"
	"github.com/moby/buildkit/solver"
	"github.com/moby/buildkit/source"
	"github.com/moby/buildkit/source/git"

	"satld/internal/host/fstree"
)

// gitSource checks out repositories for contexts and ADD. A subdirectory may be a link that stays inside of the
// checkout. BuildKit refuses all links there, so it only gets to check out whole repositories.
type gitSource struct {
	source.Source
	cache cache.Accessor
}

// Resolve implements source.Source.
func (s gitSource) Resolve(ctx context.Context, id source.Identifier, sessions *session.Manager, v solver.Vertex) (source.SourceInstance, error) {
	repo, ok := id.(*git.GitIdentifier)
	if !ok {
		return nil, fmt.Errorf("%T is not a Git repository", id)
	}
	subdir := path.Join(".", repo.Subdir)
	if subdir == "." {
		return s.Source.Resolve(ctx, repo, sessions, v)
	}
	all := *repo
	all.Subdir, all.KeepGitDir = "", false
	whole, err := s.Source.Resolve(ctx, &all, sessions, v)
	return gitCheckout{s.cache, whole, subdir}, err
}

// gitCheckout is a subdirectory of a repository.
type gitCheckout struct {
	cache  cache.Accessor
	whole  source.SourceInstance
	subdir string
}

// CacheKey implements source.SourceInstance. The key differs from BuildKit's, under which the cache of an earlier
// release may have files of the host (CVE-2026-33748).
func (c gitCheckout) CacheKey(ctx context.Context, job solver.JobContext, index int) (key, pin string, o solver.CacheOpts, done bool, err error) {
	key, pin, o, done, err = c.whole.CacheKey(ctx, job, index)
	return key + " directory " + c.subdir, pin, o, done, err
}

// Snapshot implements source.SourceInstance.
func (c gitCheckout) Snapshot(ctx context.Context, job solver.JobContext) (cache.ImmutableRef, error) {
	all, err := c.whole.Snapshot(ctx, job)
	if err != nil {
		return nil, err
	}
	g, clean := sessionsOf(job), context.WithoutCancel(ctx)
	part, err := c.cache.New(ctx, nil, g, cache.WithRecordType(client.UsageRecordTypeGitCheckout), cache.WithDescription(all.GetDescription()+":"+c.subdir))
	if err != nil {
		return nil, errors.Join(err, all.Release(clean))
	}
	err = withMount(ctx, all, true, g, func(from string) error {
		return withMount(ctx, part, false, g, func(to string) error { return copySubdir(ctx, from, c.subdir, to) })
	})
	var done cache.ImmutableRef
	if err = errors.Join(err, all.Release(clean)); err == nil {
		done, err = part.Commit(ctx)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("directory %s of the Git repository: %w", c.subdir, err), part.Release(clean))
	}
	return done, nil
}

// copySubdir copies a directory of a checkout, which does not change. It follows links that stay inside.
func copySubdir(ctx context.Context, checkout, subdir, to string) error {
	dir, err := os.OpenInRoot(checkout, subdir)
	if err != nil {
		return err
	}
	defer dir.Close()
	target, err := os.Open(filepath.Clean(to))
	if err != nil {
		return err
	}
	defer target.Close()
	return fstree.Copy(ctx, dir.Name(), target)
}

// withMount calls use with the directory of a snapshot.
func withMount(ctx context.Context, ref cache.Mountable, readOnly bool, g session.Group, use func(dir string) error) error {
	mounts, err := ref.Mount(ctx, readOnly, g)
	if err != nil {
		return err
	}
	m := snapshot.LocalMounter(mounts)
	dir, err := m.Mount()
	if err != nil {
		return err
	}
	return errors.Join(use(dir), m.Unmount())
}
