// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"satld/internal/host/bsdsys"
	"satld/internal/host/mounttable"
	"satld/jail/reap"
)

// jailSweeper removes the remains of deleted jails in the background: mounts, limits,
// ocijail's state and finally the record. A removed jail can stay in the state "dying" for a
// minute, or forever, while a connection or the kernel refers to it. Its root is busy until
// then. No other operation waits for that. See docs/reference/freebsd.md, "Dying jails".
type jailSweeper struct {
	records *jailRecords
	states  ocijailStates
	memory  jailMemory
	tool    tool
	log     *slog.Logger
	soon    chan struct{} // a nudge makes Work sweep within sweepInterval

	rulesets *jailRulesets

	mu          sync.Mutex           // held during a sweep; guards:
	warnedDying map[string]bool      // by jail: whether it was logged as still dying
	warned      map[string]time.Time // by jail: when a failure was last logged
}

const (
	sweepInterval  = 5 * time.Second // while there are remains
	idleInterval   = 5 * time.Minute // otherwise
	dyingWarnAfter = 2 * time.Minute // how long a jail may be dying before that is logged
)

// Work implements oci.Host.
func (s *jailSweeper) Work(ctx context.Context) {
	due := time.Now()
	children := make(chan os.Signal, 1)
	signal.Notify(children, syscall.SIGCHLD)
	defer signal.Stop(children)
	for {
		select {
		case <-ctx.Done():
			return
		case <-children:
			reap.Orphans()
		case <-s.soon:
			if soon := time.Now().Add(sweepInterval); soon.Before(due) {
				due = soon
			}
		case <-time.After(time.Until(due)):
			if due = time.Now().Add(idleInterval); s.SweepAll(ctx) {
				due = time.Now().Add(sweepInterval)
			}
		}
	}
}

// SweepAll sweeps every deleted jail and reports whether anything is left.
func (s *jailSweeper) SweepAll(ctx context.Context) (left bool) {
	records, err := s.records.all()
	if err != nil {
		s.log.Warn("cannot read all records of jails", "err", err)
	}
	for _, name := range slices.Sorted(maps.Keys(records)) {
		if records[name].Deleted.IsZero() {
			continue
		}
		remains, err := s.Sweep(ctx, name)
		if ctx.Err() != nil {
			return true
		}
		if err != nil {
			s.logFailure(name, err)
		}
		left = left || remains || err != nil
	}
	return left
}

// logFailure logs why a jail cannot be swept, at most once a minute for each jail.
func (s *jailSweeper) logFailure(name string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.warned[name]) < time.Minute {
		return
	}
	s.warned[name] = time.Now()
	s.log.Warn("cannot clean up after jail; retrying", "jail", name, "err", err)
}

// Sweep removes what is left of a deleted jail. It reports whether the jail is still
// dying, and then keeps the record for the next sweep.
func (s *jailSweeper) Sweep(ctx context.Context, name string) (dying bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer func() {
		if !dying && err == nil {
			delete(s.warnedDying, name)
			delete(s.warned, name)
		}
	}()
	rec, ok, err := s.records.read(name)
	if !ok || err != nil {
		return false, err
	}
	reap.Orphans() // a zombie would keep its jail from dying
	j, found, err := bsdsys.FindJail(ctx, bsdsys.Host, name)
	if err != nil {
		return false, err
	}
	if found && !j.Dying {
		if err := bsdsys.Host.RemoveJail(ctx, name); err != nil {
			return false, err
		}
	}
	// ocijail unmounts by force, so its mounts need not wait until the jail is dead.
	stateErr := s.states.delete(ctx, name)
	if found {
		s.warnStillDying(rec, j)
		return true, errors.Join(stateErr, s.memory.unmount(ctx, name), s.rulesets.remove(ctx, name))
	}
	if err := s.unmount(ctx, name, rec); err != nil {
		return false, err
	}
	if err := s.memory.unmount(ctx, name); err != nil {
		return false, err
	}
	if stateErr != nil {
		// Nothing is mounted any more, so the state is no longer needed.
		if err := s.states.drop(name); err != nil {
			return false, errors.Join(stateErr, err)
		}
		s.log.Warn("ocijail cannot delete container; removed its state", "jail", name, "err", stateErr)
	}
	if rec.Limits {
		if err := s.tool.removeLimits(ctx, name); err != nil {
			return false, err
		}
	}
	if err := s.rulesets.remove(ctx, name); err != nil {
		return false, err
	}
	return false, s.records.remove(name)
}

// warnStillDying logs once that a jail has been dying for long.
func (s *jailSweeper) warnStillDying(rec jailRecord, j bsdsys.Jail) {
	if time.Since(rec.Deleted) > dyingWarnAfter && !s.warnedDying[j.Name] {
		s.warnedDying[j.Name] = true
		s.log.Warn("jail still dying; its root remains in use",
			"jail", j.Name, "jid", j.ID, "path", j.Path, "since", rec.Deleted)
	}
}

// unmount unmounts everything below a jail's root, unless a later run of the same
// container uses that root.
func (s *jailSweeper) unmount(ctx context.Context, name string, rec jailRecord) error {
	mounts, err := bsdsys.Host.Mounts(ctx)
	if err != nil {
		return err
	}
	records, err := s.records.all()
	if err != nil {
		return err
	}
	points := mounttable.Below(mounts, filepath.Join(s.states.driver.root, name))
	if !inUse(records, name, rec.Rootfs) {
		points = append(points, mounttable.Below(mounts, rec.Rootfs)...)
		points = slices.DeleteFunc(points, func(p string) bool { return p == rec.Rootfs }) // package image unmounts it
	}
	return s.tool.unmount(ctx, points)
}

// inUse reports whether a jail other than name has this root.
func inUse(records map[string]jailRecord, name, rootfs string) bool {
	for other, r := range records {
		if other != name && r.Rootfs == rootfs && r.Deleted.IsZero() {
			return true
		}
	}
	return false
}
