// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"

	"github.com/docker/docker/api/types/container"
	dockerevents "github.com/docker/docker/api/types/events"
	"github.com/moby/sys/user"

	"satld/executor/internal/files"
	"satld/executor/internal/spec"
	"satld/internal/host/fstree"
	"satld/internal/util/fault"
)

// containerFiles reads and writes the files of containers, running or not. No lock is held
// while a client reads or sends an archive, so a slow client delays neither a stop nor a start.
// A running container's files are reached through its mount namespace, others through the mounted
// root and the sources of the mounts.
type containerFiles struct {
	images    Images
	jailFirst bool
	registry  *registry
	remover   *remover
	volumes   *containerVolumes
	bg        *background
	events    eventLog
	log       logger

	mu   sync.Mutex
	uses map[string]int // by container ID: how often the root of a container that does not run is in use
}

// StatFile describes a file of a container, as `docker cp` needs it.
func (f *containerFiles) StatFile(ctx context.Context, ref, path string) (stat container.PathStat, err error) {
	err = f.use(ctx, ref, path, func(_ *Container, files *fstree.Files) error {
		stat, err = files.Stat(path)
		return err
	})
	return stat, err
}

// CopyFrom writes a file or directory of a container as a tar archive, to the writer that begin
// returns for it.
func (f *containerFiles) CopyFrom(ctx context.Context, ref, path string, begin func(container.PathStat) io.Writer) error {
	return f.use(ctx, ref, path, func(c *Container, files *fstree.Files) error {
		stat, err := files.Stat(path)
		if err != nil {
			return err
		}
		if err := files.Archive(ctx, path, begin(stat)); err != nil {
			return err
		}
		f.events.publish(c.record(), dockerevents.ActionArchivePath)
		return nil
	})
}

// CopyOptions are those of `docker cp` into a container.
type CopyOptions struct {
	KeepKinds bool // do not replace a directory by a file, or a file by a directory
	SetOwner  bool // give everything to the container's user
}

// CopyTo unpacks an archive in a directory of a container.
func (f *containerFiles) CopyTo(ctx context.Context, ref, path string, archive io.Reader, o CopyOptions) error {
	return f.use(ctx, ref, path, func(c *Container, files *fstree.Files) error {
		options := fstree.ExtractOptions{KeepKinds: o.KeepKinds}
		if spec := c.record().Config.User; o.SetOwner && spec != "" {
			owner, err := OwnerOf(files, spec)
			if err != nil {
				return err
			}
			options.Owner = owner
		}
		if err := files.Extract(ctx, archive, path, options); err != nil {
			return err
		}
		f.events.publish(c.record(), dockerevents.ActionExtractToDir)
		return nil
	})
}

// OwnerOf resolves a container's user with its /etc/passwd and /etc/group.
func OwnerOf(files *fstree.Files, spec string) (*fstree.Owner, error) {
	passwd, group, err := files.UserTables()
	if err != nil {
		return nil, err
	}
	u, err := user.GetExecUser(spec, nil, bytes.NewReader(passwd), bytes.NewReader(group))
	if err != nil {
		return nil, fault.Invalid("user %q: %v", spec, err)
	}
	return &fstree.Owner{UID: u.Uid, GID: u.Gid}, nil
}

// Export writes the root of a container as a tar archive, without what is mounted in it.
func (f *containerFiles) Export(ctx context.Context, ref string, w io.Writer) error {
	return f.useRoot(ctx, ref, func(c *Container, root string) error {
		dir, err := os.Open(root)
		if err != nil {
			return err
		}
		files, err := fstree.OpenFiles(dir, false, nil)
		if err != nil {
			return err
		}
		defer files.Close()
		if err := files.Export(ctx, w); err != nil {
			return err
		}
		f.events.publish(c.record(), dockerevents.ActionExport)
		return nil
	})
}

// Changes returns how the root of a container differs from its image.
func (f *containerFiles) Changes(ctx context.Context, ref string) (changes []fstree.Change, err error) {
	err = f.useRoot(ctx, ref, func(c *Container, _ string) error {
		changes, err = f.images.Changes(ctx, c.id)
		return err
	})
	return changes, err
}

// use calls do with the files of a container as its processes see them: with its mounts. path is
// what the client asked for.
func (f *containerFiles) use(ctx context.Context, ref, path string, do func(*Container, *fstree.Files) error) error {
	return f.useRoot(ctx, ref, func(c *Container, root string) error {
		files, release, err := f.open(ctx, c, root)
		if err != nil {
			return fmt.Errorf("open files of container %s: %w", c.record().Name, err)
		}
		defer release()
		defer files.Close()
		if err = do(c, files); errors.Is(err, fs.ErrNotExist) {
			return fault.NotFound("Could not find the file %s in container %s", path, ref)
		}
		return err
	})
}

// open returns the files of a container whose root is mounted at root. It mounts the volumes of
// one that is not running. The caller calls release when it has closed the files.
func (f *containerFiles) open(ctx context.Context, c *Container, root string) (opened *fstree.Files, release func(), err error) {
	c.mu.Lock()
	rec, pid := c.rec, c.pid
	c.mu.Unlock()
	release = func() {}
	if !rec.State.Live() {
		if rec, release, err = f.volumes.mount(ctx, rec); err != nil {
			return nil, nil, err
		}
	}
	var dir *os.File
	if rec.State.Live() {
		dir, err = openLiveRoot(ctx, rec, pid, f.jailFirst)
	} else {
		dir, err = os.Open(root)
	}
	if err == nil {
		opened, err = fstree.OpenFiles(dir, rec.HostConfig.ReadonlyRootfs, fileMounts(rec))
	}
	if err != nil {
		release()
	}
	return opened, release, err
}

// openLiveRoot opens the "/" of a running container, with its mounts.
func openLiveRoot(ctx context.Context, rec Record, pid int, isJail bool) (*os.File, error) {
	if !isJail {
		return files.OpenMountNamespace(pid, rec.Root)
	}
	root, err := jailRoot(ctx, rec)
	if err != nil {
		return nil, err
	}
	return os.Open(root)
}

func jailRoot(ctx context.Context, rec Record) (string, error) {
	return files.JailRoot(ctx, rec.RuntimeID(), rec.Root, rec.HostConfig.ReadonlyRootfs)
}

// fileMounts returns the mounts of a container. Those of a running one exist; for others, the
// tmpfs mounts are missing, because they are empty.
func fileMounts(rec Record) (out []fstree.FileMount) {
	for _, m := range spec.Mounts(rec) {
		mount := fstree.FileMount{Target: m.Target, ReadOnly: m.ReadOnly}
		if !rec.State.Live() {
			if m.Type != "bind" {
				continue
			}
			mount.Source = m.Source
		}
		out = append(out, mount)
	}
	return out
}

// useRoot calls do with the path at which the root of a container is mounted on the host.
func (f *containerFiles) useRoot(ctx context.Context, ref string, do func(c *Container, root string) error) error {
	c, err := f.registry.find(ref)
	if err != nil {
		return err
	}
	root, err := f.mount(ctx, c)
	if err != nil {
		return err
	}
	defer f.unmount(c)
	return do(c, root)
}

// mount mounts the root of a container that is not running.
func (f *containerFiles) mount(ctx context.Context, c *Container) (root string, err error) {
	if err := c.acquire(ctx); err != nil {
		return "", err
	}
	defer c.release()
	rec := c.record()
	switch rec.State {
	case Removing, Dead:
		return "", fault.Conflict("container %s is being removed", rec.Name)
	case Created, Exited:
		if root, err = f.images.Mount(ctx, rec.ImageID, c.id); err != nil {
			return "", fmt.Errorf("mount root of container %s: %w", rec.Name, err)
		}
	default:
		root = rec.Root
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.uses[c.id]++
	return root, nil
}

// unmount ends a use of a container's root, and unmounts it after the last one unless the
// container has been started.
func (f *containerFiles) unmount(c *Container) {
	if f.done(c.id) > 0 {
		return
	}
	rec := c.record()
	if rec.State.Live() {
		return
	}
	err := f.bg.bounded(killTimeout, func(ctx context.Context) error {
		return f.remover.ifStopped(ctx, c, rec.RuntimeID(), func() error {
			f.mu.Lock()
			again := f.uses[c.id] > 0
			f.mu.Unlock()
			if again {
				return nil
			}
			return errors.Join(f.volumes.unmount(ctx, rec), f.images.Unmount(ctx, c.id))
		})
	})
	if err != nil {
		f.log.with(rec).Warn("cannot unmount root and volumes of stopped container", "err", err)
	}
}

// done counts the end of a use, and returns how many are left.
func (f *containerFiles) done(id string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.uses[id]--
	left := f.uses[id]
	if left == 0 {
		delete(f.uses, id)
	}
	return left
}
