// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/moby/buildkit/cache"
	"github.com/moby/buildkit/client"
	"github.com/moby/buildkit/session"
	"github.com/moby/buildkit/snapshot"
	"github.com/moby/buildkit/solver"
	"github.com/moby/buildkit/source"
	"github.com/moby/buildkit/source/git"

	"satld/internal/fstree"
)

// gitSource checks out repositories for contexts and ADD. BuildKit would follow a subdirectory that is a link
// to the host's files (CVE-2026-33748), so it only gets to check out whole repositories. It would also pass a
// name that begins with a hyphen to git as an option.
type gitSource struct {
	source.Source
	cache cache.Accessor
}

func newGitSource(cm cache.Accessor) (source.Source, error) {
	s, err := git.NewSource(git.Opt{CacheAccessor: cm})
	return gitSource{s, cm}, err
}

// Resolve implements source.Source.
func (s gitSource) Resolve(ctx context.Context, id source.Identifier, sessions *session.Manager, v solver.Vertex) (source.SourceInstance, error) {
	repo, ok := id.(*git.GitIdentifier)
	if !ok {
		return nil, fmt.Errorf("%T is not a Git repository", id)
	}
	c := gitCheckout{cache: s.cache, repo: *repo, subdir: path.Join(".", repo.Subdir)}
	c.repo.Subdir, c.repo.KeepGitDir = "", repo.KeepGitDir && c.subdir == "."
	c.resolve = func(ctx context.Context, repo git.GitIdentifier) (source.SourceInstance, error) {
		for _, name := range []string{repo.Remote, repo.Ref} {
			if strings.HasPrefix(name, "-") {
				return nil, fmt.Errorf("invalid Git repository or ref %q: it begins with a hyphen", name)
			}
		}
		return s.Source.Resolve(ctx, &repo, sessions, v)
	}
	var err error
	c.whole, err = c.resolve(ctx, c.repo)
	return c, err
}

// gitCheckout is a directory of a repository.
type gitCheckout struct {
	cache   cache.Accessor
	repo    git.GitIdentifier // without subdir
	subdir  string
	whole   source.SourceInstance
	resolve func(context.Context, git.GitIdentifier) (source.SourceInstance, error)
}

// CacheKey implements source.SourceInstance. The key of a subdirectory differs from BuildKit's, under which
// the cache may have files of the host.
func (c gitCheckout) CacheKey(ctx context.Context, g session.Group, index int) (key, pin string, o solver.CacheOpts, done bool, err error) {
	key, pin, o, done, err = c.whole.CacheKey(ctx, g, index)
	if c.subdir != "." {
		key += " directory " + c.subdir
	}
	return key, pin, o, done, err
}

// Snapshot implements source.SourceInstance.
func (c gitCheckout) Snapshot(ctx context.Context, g session.Group) (_ cache.ImmutableRef, err error) {
	whole := c.whole
	if c.repo.Ref == "" {
		if whole, err = c.defaultBranch(ctx, g); err != nil {
			return nil, err
		}
	}
	all, err := whole.Snapshot(ctx, g)
	if err != nil || c.subdir == "." {
		return all, err
	}
	clean := context.WithoutCancel(ctx)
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

// defaultBranch returns the checkout of the branch that the server names, so that this name is checked too.
// BuildKit reveals it only in the cache key of a checkout with .git.
func (c gitCheckout) defaultBranch(ctx context.Context, g session.Group) (source.SourceInstance, error) {
	withDir, named := c.repo, c.repo
	withDir.KeepGitDir, withDir.SkipSubmodules = true, false
	probe, err := c.resolve(ctx, withDir)
	if err != nil {
		return nil, err
	}
	key, _, _, _, err := probe.CacheKey(ctx, g, 0)
	if err != nil {
		return nil, err
	}
	if _, named.Ref, _ = strings.Cut(key, "#refs/heads/"); named.Ref == "" {
		return nil, errors.New("the Git repository has no default branch: name one after #")
	}
	return c.resolve(ctx, named)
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
