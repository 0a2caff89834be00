// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"slices"
	"time"

	"satld/internal/host/bsdsys"
)

// endLimit is the time limit of Init.End. The deletion of the container also ends the
// processes.
const endLimit = 30 * time.Second

// supervise waits for the end of a container and records it. It notifies listeners before it
// writes anything, because a write may take long and traffic to the container must stop at
// once. Then it records the status, so that it survives this shim, and publishes it when the
// log is complete.
func (s *server) supervise(c *container, wait func() Exit) {
	e := wait()
	s.notify(c.id)
	retryWrite(c, func() error { return s.dir.writeEnded(c.id, c.init, e) })
	c.setEnded() // from here on, forget waits for the status to be published
	s.endOthers(c)
	c.drain()
	if c.lossy.Load() {
		retryWrite(c, func() error { return s.dir.markOutputLost(c.id) })
	}
	c.sealForward(s.dir)
	retryWrite(c, func() error { return s.dir.publishEnded(c.id) })
	close(c.drained)
	s.notify(c.id)
}

// retryWrite repeats a write until it succeeds, because the disk may be full.
func retryWrite(c *container, write func() error) {
	for try := 0; ; try++ {
		err := write()
		if err == nil || errors.Is(err, os.ErrNotExist) { // the container was deleted
			return
		}
		if try%60 == 0 {
			slog.Error("cannot record exit; retrying", "container", c.id, "err", err)
		}
		time.Sleep(time.Second)
	}
}

// endOthers ends processes that are left after the first one, if the kernel does not do that.
// They would hold the output open, and continue to run.
func (s *server) endOthers(c *container) {
	var err error
	if c.init.Jail != "" {
		err = bsdsys.Host.RemoveJail(context.Background(), c.init.Jail)
	} else if len(c.init.End) > 0 {
		err = s.runQuietly(c.init.End, endLimit)
	}
	if err != nil { // also if there are none
		slog.Warn("cannot end remaining processes of container", "container", c.id, "err", err)
	}
}

// forget releases a deleted container. If it has ended, forget waits until its log is complete.
func (s *server) forget(id string) {
	c := s.container(id)
	if c == nil {
		return
	}
	if c.ended.Err() != nil {
		<-c.drained
	}
	s.mu.Lock()
	delete(s.containers, id)
	s.mu.Unlock()
}

// restoreRecords writes the missing and damaged records of all containers again.
func (s *server) restoreRecords() error {
	s.mu.Lock()
	held := slices.Collect(maps.Values(s.containers))
	s.mu.Unlock()
	var errs []error
	for _, c := range held {
		if err := s.restoreRecord(c); err != nil && !errors.Is(err, fs.ErrNotExist) { // it is being deleted
			errs = append(errs, fmt.Errorf("container %s: %w", c.id, err))
		}
	}
	return errors.Join(errs...)
}

func (s *server) restoreRecord(c *container) error {
	if _, ok, err := s.dir.ReadInit(c.id); !ok && (err == nil || errors.Is(err, ErrDamaged)) {
		if err := s.dir.writeInit(c.id, c.init); err != nil {
			return err
		}
	}
	if _, ok, err := s.dir.ReadStarted(c.id); ok || err != nil || !c.started.Load() {
		return err
	}
	at, err := StartTime(c.init.Pid)
	if err != nil {
		return nil // it has ended
	}
	return s.dir.writeStarted(c.id, Started{At: at})
}
