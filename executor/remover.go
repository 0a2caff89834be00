// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	dockerevents "github.com/docker/docker/api/types/events"

	"satld/executor/internal/files"
	"satld/executor/internal/record"
	"satld/internal/host/fstree"
	"satld/internal/host/zfs"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
)

// remover removes containers, and what their ended runs leave behind.
type remover struct {
	runtime      Runtime
	images       Images
	networks     Networks
	dns          files.DNS
	jailFirst    bool
	registry     *registry
	records      *recordStore
	networkSetup *networkSetup
	volumes      *containerVolumes
	bg           *background
	events       eventLog
	log          logger

	held       heldFiles
	delivering sync.Map // the IDs of ended runs whose interfaces supervisor.deliver removes
}

// cleanUp removes what is left of an ended run: processes, interfaces and mounts. It also
// removes the container if that is to be removed at its end. It retries until it succeeds, or
// until the container starts again.
func (r *remover) cleanUp(c *Container, id string) {
	log := r.log.with(c.record())
	if r.jailFirst {
		r.freeVolumes(log, c, id)
		// This needs no lock on the container: the next run has another jail and other
		// interfaces, and does not wait for these.
		r.deleteJail(log, id)
	}
	r.bg.retry(log, "clean up ended container", func(ctx context.Context) error {
		return r.ifStopped(ctx, c, id, func() error {
			if err := r.deleteRun(ctx, id); err != nil {
				return err
			}
			return errors.Join(r.images.Unmount(ctx, c.id), r.volumes.unmount(ctx, c.record()))
		})
	})
	if c.endsWith(id) {
		if err := r.remove(r.bg.ctx, c); err != nil {
			log.Warn("automatic removal failed; retrying", "err", err)
		}
	}
}

// endsWith reports whether a run has ended, and the container is to be removed with it.
func (c *Container) endsWith(run string) bool {
	rec := c.record()
	if rec.State != Exited || rec.RuntimeID() != run {
		return false
	}
	autoRemove := rec.HostConfig != nil && rec.HostConfig.AutoRemove
	return rec.Discarded || autoRemove && !c.restarting.Load()
}

// freeVolumes unmounts the volumes of a run as soon as its processes have ended. Its jail may be dying for much longer.
func (r *remover) freeVolumes(log *slog.Logger, c *Container, id string) {
	if len(c.record().Volumes()) == 0 {
		return
	}
	r.bg.retry(log, "remove jail", func(ctx context.Context) error { return r.runtime.Delete(ctx, id) })
	err := r.bg.bounded(killTimeout, func(ctx context.Context) error {
		return r.ifStopped(ctx, c, id, func() error {
			if c.endsWith(id) {
				return r.volumes.release(ctx, c.record())
			}
			return r.volumes.unmount(ctx, c.record())
		})
	})
	if err != nil {
		log.Warn("cannot unmount volumes; retrying when the jail is gone", "err", err)
	}
}

// deleteJail removes a jail, however long it takes to die, and then its interfaces, which
// return to the host when the jail is gone.
func (r *remover) deleteJail(log *slog.Logger, id string) {
	r.dns.Close(id)
	r.bg.retry(log, "remove jail", func(ctx context.Context) error { return r.runtime.Delete(ctx, id) })
	r.awaitJailGone(log, id)
	r.bg.retry(log, "remove interfaces of the jail", func(ctx context.Context) error { return r.networks.Detach(ctx, id) })
}

// ifStopped calls do if the given run is the container's last one and has ended. The container
// cannot start in the meantime.
func (r *remover) ifStopped(ctx context.Context, c *Container, id string, do func() error) error {
	if err := c.acquire(ctx); err != nil {
		return err
	}
	defer c.release()
	if rec := c.record(); rec.State.Live() || rec.State == Removing || rec.State == Dead || rec.RuntimeID() != id {
		return nil
	}
	return do()
}

// deleteRun removes the processes of a run, and then the interfaces that they used.
func (r *remover) deleteRun(ctx context.Context, id string) error {
	r.dns.Close(id)
	if err := r.runtime.Delete(ctx, id); err != nil {
		return err
	}
	if _, later := r.delivering.Load(id); later {
		return nil
	}
	return r.detach(ctx, id)
}

// deleteEarlierRun removes what is left of a run before the last one, except its output.
func (r *remover) deleteEarlierRun(c *Container, id string) {
	log := r.log.with(c.record())
	r.deleteJail(log, id)
	r.bg.retry(log, "remove exit status of an earlier run", func(ctx context.Context) error { return r.runtime.Forget(ctx, id) })
}

// A jail with an open connection stays in the state "dying" for twice net.inet.tcp.msl,
// 60 s by default. Some kernels keep it until they are restarted.
const (
	jailPollMin   = 250 * time.Millisecond
	jailPollMax   = 5 * time.Second
	jailWarnAfter = 2 * time.Minute
)

// awaitJailGone returns when no jail of that name is left, or the daemon stops.
func (r *remover) awaitJailGone(log *slog.Logger, id string) {
	begun, warned := time.Now(), false
	for range loop.Attempts(r.bg.ctx, jailPollMin, jailPollMax) {
		var left bool
		err := r.bg.bounded(killTimeout, func(ctx context.Context) (err error) {
			left, err = r.runtime.JailRemains(ctx, id)
			return err
		})
		switch {
		case err != nil:
			log.Warn("cannot check whether the jail is gone; continuing", "err", err)
			return
		case !left:
			return
		case !warned && time.Since(begun) >= jailWarnAfter:
			warned = true
			log.Warn("jail still dying; its root is removed afterwards", "jail", id, "since", begun)
		}
	}
}

// remove removes an ended container. If its jail is still dying or a backup tool holds its root, the files are
// removed later, in the background. Its volumes wait for neither.
func (r *remover) remove(ctx context.Context, c *Container) error {
	if err := c.acquire(ctx); err != nil {
		return err
	}
	defer c.release()
	if _, ok := r.registry.byID(c.id); !ok {
		return nil
	}
	if err := r.records.advance(c, Removing, nil); err != nil {
		return fault.Conflict("%v", err)
	}
	rec := c.record()
	dying, err := r.endLastRun(ctx, rec.RuntimeID())
	if err == nil {
		err = r.volumes.release(ctx, rec)
	}
	if err == nil && !dying {
		err = r.erase(ctx, c, rec.RuntimeID())
	}
	if err != nil && !zfs.IsHeld(err) {
		return r.removalFailed(c, err)
	}
	if dying || err != nil {
		r.bg.Go(func() { r.eraseLater(c) })
	}
	r.registry.remove(c)
	c.mu.Lock()
	loop.CloseOnce(c.gone)
	c.mu.Unlock()
	r.events.publish(rec, dockerevents.ActionDestroy)
	r.networkSetup.detach(rec, rec.Endpoints...)
	return nil
}

// endLastRun removes the processes of a run, and reports whether its jail is still dying.
func (r *remover) endLastRun(ctx context.Context, id string) (bool, error) {
	r.dns.Close(id)
	if err := r.runtime.Delete(ctx, id); err != nil {
		return false, err
	}
	return r.runtime.JailRemains(ctx, id)
}

// removalFailed records that a removal failed, and retries it in the background.
func (r *remover) removalFailed(c *Container, cause error) error {
	err := fmt.Errorf("remove container %s: %w", c.record().Name, cause)
	if advErr := r.records.advance(c, Dead, func(r *Record) { r.Error = err.Error() }); advErr != nil {
		err = errors.Join(err, advErr)
	}
	if !c.removing.Swap(true) {
		r.bg.Go(func() { r.retryRemoval(c) })
	}
	return err
}

// retryRemoval retries a removal until it succeeds.
func (r *remover) retryRemoval(c *Container) {
	c.removing.Store(true)
	r.bg.retry(r.log.with(c.record()), "remove container", func(ctx context.Context) error { return r.remove(ctx, c) })
}

// eraseLater removes the rest of a removed container when its jail and all holds are gone. It keeps the
// record until then, so that the next daemon can continue.
func (r *remover) eraseLater(c *Container) {
	rec := c.record()
	log := r.log.with(rec)
	r.awaitJailGone(log, rec.RuntimeID())
	defer r.held.set(c.id, nil)
	for range loop.Attempts(r.bg.ctx, holdPollMin, holdPollMax) {
		var held *zfs.HeldError
		r.bg.retry(log, "remove files of container", func(ctx context.Context) error {
			if err := r.erase(ctx, c, rec.RuntimeID()); !errors.As(err, &held) {
				return err
			}
			return nil
		})
		if held == nil {
			return
		}
		if r.held.set(c.id, held) {
			log.Info("files of removed container stay until they are released", "err", held)
		}
	}
}

// erase removes all that is left of a container. If clients still read its output, that is removed
// after them, in the background.
func (r *remover) erase(ctx context.Context, c *Container, run string) error {
	if err := r.deleteResources(ctx, c.id, run); err != nil {
		return err
	}
	if err := r.volumes.claimChanged(ctx, c); err != nil {
		return err
	}
	if err := r.volumes.removeAnonymous(ctx, c.record()); err != nil {
		return err
	}
	done, reading := c.beingRead()
	if !reading {
		return r.eraseOutput(ctx, c, run)
	}
	r.bg.Go(func() {
		if loop.Wait(r.bg.ctx, done, -1) { // otherwise the next daemon finds the record, and continues
			r.bg.retry(r.log.with(c.record()), "remove output of container", func(ctx context.Context) error { return r.eraseOutput(ctx, c, run) })
		}
	})
	return nil
}

// eraseOutput removes a container's output, and finally its record, which is not written again.
func (r *remover) eraseOutput(ctx context.Context, c *Container, run string) error {
	if err := r.forget(ctx, c.id, run); err != nil {
		return err
	}
	defer c.lockFiles()()
	err := removeDir(r.records.dir, c.id)
	c.erased = err == nil
	return err
}

// deleteResources removes the last run of a container and its root.
func (r *remover) deleteResources(ctx context.Context, id, run string) error {
	if err := r.deleteRun(ctx, run); err != nil {
		return err
	}
	return r.images.Release(ctx, id)
}

// forget removes a container's output, and the exit status of its last run.
func (r *remover) forget(ctx context.Context, id, run string) error {
	return errors.Join(r.runtime.Forget(ctx, run), r.runtime.ForgetLog(ctx, id))
}

// purge removes a container that is not in the registry.
func (r *remover) purge(ctx context.Context, id, run string) error {
	if err := r.deleteResources(ctx, id, run); err != nil {
		return err
	}
	if err := r.forget(ctx, id, run); err != nil {
		return err
	}
	return removeDir(r.records.dir, id)
}

// removeDir removes a container's directory, which holds only files once the mounts are gone.
func removeDir(dir, id string) error {
	entries, err := os.ReadDir(filepath.Join(dir, id))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	// The previous record goes first. If it were left alone, the next daemon would load it.
	if err := os.Remove(record.OldFile(dir, id)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	for _, e := range entries { // not RemoveAll, which would also delete what is mounted here
		path := filepath.Join(dir, id, e.Name())
		err = errors.Join(err, fstree.ClearFlags(path)) // the container could write to its hosts file and others
		if rerr := os.Remove(path); !errors.Is(rerr, os.ErrNotExist) {
			err = errors.Join(err, rerr)
		}
	}
	return errors.Join(err, os.Remove(filepath.Join(dir, id)))
}
