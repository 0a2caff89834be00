// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"

	"satld/internal/util/loop"
)

// recordStore keeps the records of containers on disk.
type recordStore struct {
	dir   string
	write func(dir string, r Record) error // record.Save, except in tests
	bg    *background
	log   logger
}

// update changes a container's record and saves it. If saving fails, the record in memory has
// still changed.
func (s *recordStore) update(c *Container, change func(*Record)) error {
	c.change(change)
	return s.save(c)
}

// updateAsync changes a container's record and saves it in the background. A disk may hang,
// and a withdrawal from traffic must not wait for it. A daemon that starts before the record
// is written uses the previous one.
func (s *recordStore) updateAsync(c *Container, change func(*Record)) {
	c.change(change)
	s.saveAsync(c)
}

// advance changes a container's state, as Container.advance does, and saves the record. A failure
// to save it is only logged, so that containers can be removed when the disk is full.
func (s *recordStore) advance(c *Container, to State, change func(*Record)) error {
	if err := c.advance(to, change); err != nil {
		return err
	}
	if err := s.save(c); err != nil {
		s.log.with(c.record()).Warn("cannot save container record", "err", err)
	}
	return nil
}

// save writes the current record. Concurrent calls never leave an older record on disk.
func (s *recordStore) save(c *Container) error {
	defer c.lockFiles()()
	if c.erased {
		return nil
	}
	rec := c.record()
	if rec.Unreadable != nil {
		return rec.Unreadable
	}
	return s.write(s.dir, rec)
}

// saveAsync saves the record in the background.
func (s *recordStore) saveAsync(c *Container) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unsaved = true
	if c.written != nil {
		return // the current write is followed by another
	}
	c.written = make(chan struct{})
	s.bg.Go(func() {
		for c.takeUnsaved() {
			if err := s.save(c); err != nil {
				s.log.with(c.record()).Warn("cannot save container record", "err", err)
			}
		}
	})
}

// awaitSaved waits until the record is saved, saving has failed, or ctx ends.
func (s *recordStore) awaitSaved(ctx context.Context, c *Container) {
	c.mu.Lock()
	written := c.written
	c.mu.Unlock()
	if written != nil && !loop.Wait(ctx, written, slowDiskAfter) && ctx.Err() == nil {
		s.log.with(c.record()).Warn("slow disk: stop signal delayed")
		loop.Wait(ctx, written, -1)
	}
}

// lockFiles locks the container's files for writing. The caller unlocks them.
func (c *Container) lockFiles() (unlock func()) {
	c.saving <- struct{}{}
	return func() { <-c.saving }
}

// takeUnsaved reports whether there is a change to save. If not, the write in the
// background ends.
func (c *Container) takeUnsaved() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	unsaved := c.unsaved
	if c.unsaved = false; !unsaved {
		close(c.written)
		c.written = nil
	}
	return unsaved
}
