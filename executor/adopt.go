// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"

	"satld/executor/internal/record"
	"satld/executor/internal/spec"
	"satld/internal/host/unreadable"
	"satld/internal/util/loop"
)

// adoption takes over the containers of an earlier daemon.
type adoption struct {
	*supervisor
	snapshots *volumeSnapshots
}

// run takes over every container that has a record, and removes all others.
func (a *adoption) run(ctx context.Context) error {
	records, strays, damaged, err := record.LoadAll(a.records.dir)
	if err != nil {
		return err
	}
	if damaged != nil {
		a.log.Error("damaged or unreadable container records: using the previous ones", "err", damaged)
	}
	if err := a.checkReadable(ctx, records); err != nil {
		return err
	}
	keep, runs := make(map[string]bool, len(records)), make(map[string]bool, len(records))
	names := make(map[string]string, len(records)) // container IDs by the name of the first run
	for _, r := range records {
		keep[r.ID], runs[r.RuntimeID()] = true, true
		names[cmp.Or(r.Jail, r.ID)] = r.ID
		if r.Unreadable != nil && r.ImageID == "" { // nothing is known of it
			r.Mounts = a.volumes.mountsOfAll()
		}
		a.registry.add(newContainer(r))
		a.volumes.adopt(r)
	}
	for _, id := range strays {
		a.purgeStray(ctx, id)
	}
	existing, err := a.runtime.List(ctx)
	if err != nil {
		return err
	}
	for _, id := range existing {
		first, _, _ := strings.Cut(id, "-") // see Record.RuntimeID
		c, known := a.registry.byID(names[first])
		switch {
		case runs[id] || slices.Contains(strays, id):
		case !known:
			a.purgeStray(ctx, id)
		case c.record().EarlierRun() == id: // adopt removes it
		default: // an even earlier run; it shares the root of the container, which stays
			a.bg.Go(func() { a.remover.deleteEarlierRun(c, id) })
		}
	}
	if err := errors.Join(a.networks.Sweep(ctx, runs), a.images.Sweep(ctx, keep)); err != nil {
		a.log.Warn("cannot remove all strays", "err", err)
	}
	for _, c := range a.registry.all() {
		a.adopt(ctx, c)
	}
	return nil
}

// checkReadable returns an error if the system lacks the resources to read the state of a
// container (EMFILE). That is temporary, so the daemon does not start, and leaves all containers as
// they are. adopt handles damaged and unreadable state.
func (a *adoption) checkReadable(ctx context.Context, records []Record) error {
	for _, r := range records {
		if _, _, err := a.running(ctx, r.RuntimeID()); errors.As(err, new(syscall.Errno)) && !unreadable.Is(err) {
			return fmt.Errorf("take over container %s: %w", r.Name, err)
		}
	}
	return nil
}

// adopt resumes one container. If the runtime cannot determine its state, adopt ends it; the
// other containers are not affected.
func (a *adoption) adopt(ctx context.Context, c *Container) {
	rec := c.record()
	a.reports.resume(rec)
	if earlier := rec.EarlierRun(); earlier != "" {
		a.bg.Go(func() { a.remover.deleteEarlierRun(c, earlier) })
	}
	if !rec.State.Live() && rec.State != Created {
		c.change((*Record).ReleasePorts) // the earlier daemon may have ended before it did that
	}
	switch rec.State {
	case Removing, Dead:
		a.bg.Go(func() { a.remover.retryRemoval(c) })
	case Created:
		a.adoptCreated(ctx, c)
	case Exited, Restarting:
		loop.CloseOnce(c.done)
		c.change((*Record).PlanStartWithDaemon)
		if c.record().State == Restarting {
			a.bg.Go(func() { a.supervisor.restartWhenDue(c) })
			return
		}
		a.bg.Go(func() { a.cleanUp(c) }) // the earlier daemon may not have finished that
	default:
		a.adoptRunning(ctx, c)
	}
}

// adoptCreated resumes a container that never ran according to its record. The earlier daemon
// may have ended after it started the container and before it recorded that.
func (a *adoption) adoptCreated(ctx context.Context, c *Container) {
	rec := c.record()
	pid, running, err := a.running(ctx, rec.RuntimeID())
	var at time.Time
	if running && err == nil {
		at, err = a.runtime.Start(ctx, rec.RuntimeID()) // returns when it was started
	}
	if err != nil {
		a.log.with(rec).Error("cannot take over created container: cleaning up", "err", err)
	}
	if !running || err != nil {
		c.change((*Record).ReleasePorts)
		a.bg.Go(func() { a.cleanUp(c) }) // a start may have been interrupted
		return
	}
	a.resume(ctx, c, pid, at)
}

// adoptRunning resumes a container that was running when the earlier daemon ended.
func (a *adoption) adoptRunning(ctx context.Context, c *Container) {
	rec := c.record()
	log := a.log.with(rec)
	c.change(func(r *Record) { r.Frozen = false })
	pid, running, err := a.running(ctx, rec.RuntimeID())
	if err != nil {
		log.Error("cannot take over container: ending it", "err", err)
		c.setError(fmt.Sprintf("cannot take over container: %v", err))
		if unreadable.Is(err) {
			c.change(func(r *Record) { r.Unreadable = err })
		}
		a.bg.Go(func() { a.supervisor.handleExit(c, rec.RuntimeID(), unknownExit) })
		return
	}
	if !running {
		log.Info("container ended while the daemon was down")
		a.bg.Go(func() {
			a.supervisor.supervise(c, rec.RuntimeID(), a.supervisor.newHealthNode(c))
			if rec.ManuallyStopped { // its end has planned no restart
				c.change((*Record).PlanStartWithDaemon)
				a.supervisor.restartWhenDue(c)
			}
		})
		return
	}
	if rec.State != Paused || rec.Frozen { // the earlier daemon may have ended in a pause before it recorded that
		if err := a.runtime.Resume(ctx, rec.RuntimeID()); err != nil {
			log.Error("cannot resume container after an interrupted pause, commit or snapshot", "err", err)
		} else {
			c.change(func(r *Record) { r.State = Running })
		}
	}
	log.Info("container taken over", "pid", pid, "phase", rec.Phase.String())
	a.resume(ctx, c, pid, rec.Started)
	a.bg.Go(func() { a.snapshots.resume(c) })
}

// resume supervises a running container again.
func (a *adoption) resume(ctx context.Context, c *Container, pid int, at time.Time) {
	if err := a.supervisor.specs.dns.Open(ctx, c.record(), pid, ""); err != nil {
		a.log.with(c.record()).Warn("adopted container has no DNS; retrying", "err", err)
	}
	if rec := c.record(); len(a.networks.Attachments(rec.RuntimeID())) > 0 {
		// Older daemons have not recorded whose the addresses are.
		if _, err := a.networks.Lease(ctx, rec.RuntimeID(), rec.Places()); err != nil {
			a.log.with(rec).Warn("cannot keep the addresses of an adopted container after its end", "err", err)
		}
	}
	_ = a.supervisor.started(ctx, c, pid, at, true) // never fails for an adopted container
	if c.record().Discarded {
		a.bg.Go(func() { a.supervisor.resumeDiscard(c) })
	}
}

// cleanUp removes what is left of a container that does not run, and the container itself if
// its task is gone.
func (a *adoption) cleanUp(c *Container) {
	a.supervisor.resumeDelivery(c)
	if rec := c.record(); !rec.Discarded {
		a.remover.cleanUp(c, rec.RuntimeID())
		return
	}
	a.supervisor.resumeDiscard(c)
}

// running asks the runtime whether a container runs. It returns false for an unknown
// container.
func (a *adoption) running(ctx context.Context, id string) (pid int, running bool, err error) {
	pid, running, err = a.runtime.Running(ctx, id)
	if cerrdefs.IsNotFound(err) {
		return 0, false, nil
	}
	return pid, running, err
}

// purgeStray removes a run without a record. If that fails, it registers the run as a dead
// container: the removal is retried, and the ID stays in use until it succeeds.
func (a *adoption) purgeStray(ctx context.Context, id string) {
	err := a.remover.purge(ctx, id, id)
	if err == nil {
		return
	}
	a.log.Warn("cannot remove stray container; retrying", "container", record.ShortID(id), "err", err)
	a.registry.add(newContainer(Record{
		ID: id, Name: record.ShortID(id), Created: time.Now(), State: Dead,
		Config: &container.Config{}, HostConfig: &container.HostConfig{},
	}))
}

// renewSockets gives the running containers of an earlier daemon the socket of this one.
func (a *adoption) renewSockets() {
	for _, c := range a.registry.all() {
		c.mu.Lock()
		rec, pid := c.rec, c.pid
		c.mu.Unlock()
		if !rec.State.Live() || pid == 0 {
			continue
		}
		for _, m := range spec.Mounts(rec) {
			if err := a.specs.socket.Renew(pid, rec.Root, m); err != nil {
				a.log.with(rec).Error("container lost the API socket until it restarts", "path", m.Target, "err", err)
			}
		}
	}
}
