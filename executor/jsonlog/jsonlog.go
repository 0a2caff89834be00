// SPDX-License-Identifier: BSD-2-Clause

// Package jsonlog copies the output of containers to files in the format of Docker's log driver json-file, for log
// shippers. It reads the containers' own logs, so a container never waits for it, and the next daemon adds what
// was written while none ran.
package jsonlog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	dockerevents "github.com/docker/docker/api/types/events"

	"satld/executor"
	"satld/internal/model/events"
	"satld/internal/util/loop"
	"satld/jail"
)

// retryDelay is the time between two attempts to copy a log, for example on a full disk.
const retryDelay = 10 * time.Second

// Containers are the containers of this node.
type Containers interface {
	List() []executor.Snapshot
	Get(ref string) (executor.Snapshot, error)
	Logs(ctx context.Context, ref string, q jail.LogQuery, each func(jail.LogLine) error) error
}

// Copier writes the file Snapshot.LogPath of each container that has one.
type Copier struct {
	Dir        string // executor.Config.JSONLogDir
	Containers Containers
	Events     *events.Log
	Logger     *slog.Logger

	copies  map[string]chan struct{} // by container: signals a start, and is closed after the removal
	running sync.WaitGroup
}

// Run copies output until ctx ends.
func (c *Copier) Run(ctx context.Context) error {
	c.copies = make(map[string]chan struct{})
	defer c.running.Wait()
	for ctx.Err() == nil {
		c.watch(ctx)
	}
	return nil
}

// watch looks at all containers, and then at those of events, until it has missed one.
func (c *Copier) watch(ctx context.Context) {
	_, live, cancel := c.Events.Subscribe(time.Time{})
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	dirs, err := os.ReadDir(c.Dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		c.Logger.Warn("cannot list JSON logs", "err", err)
	}
	for _, d := range dirs {
		c.update(ctx, d.Name())
	}
	for _, s := range c.Containers.List() {
		c.update(ctx, s.ID)
	}
	for e := range live {
		switch {
		case e.Type != dockerevents.ContainerEventType:
		case e.Action == dockerevents.ActionStart:
			c.update(ctx, e.Actor.ID)
		case e.Action == dockerevents.ActionDestroy:
			c.forget(e.Actor.ID)
		}
	}
}

// update begins or continues the copy of a container's output.
func (c *Copier) update(ctx context.Context, id string) {
	s, err := c.Containers.Get(id)
	if err != nil || s.LogPath == "" {
		c.forget(id)
		return
	}
	started, ok := c.copies[id]
	if !ok {
		started = make(chan struct{}, 1)
		c.copies[id] = started
		c.running.Go(func() { c.follow(ctx, s, started) })
	}
	loop.Nudge(started)
}

// forget removes the files of a container. A copy in progress ends first, for shippers that have the file open.
func (c *Copier) forget(id string) {
	if started, ok := c.copies[id]; ok {
		close(started)
		delete(c.copies, id)
		return
	}
	c.remove(id)
}

func (c *Copier) remove(id string) {
	if err := os.RemoveAll(filepath.Join(c.Dir, id)); err != nil {
		c.Logger.Warn("cannot remove JSON log", "container", id, "err", err)
	}
}

// follow copies the output of each run of a container.
func (c *Copier) follow(ctx context.Context, s executor.Snapshot, started <-chan struct{}) {
	f := &file{path: s.LogPath, attrs: s.LogAttributes(), rotated: time.Now()}
	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-retry:
		case _, exists := <-started:
			if !exists {
				c.remove(s.ID)
				return
			}
		}
		if err := c.copy(ctx, s, f); err != nil && ctx.Err() == nil && !errdefs.IsNotFound(err) {
			c.Logger.Warn("cannot copy output to JSON log", "container", s.ID, "err", err)
			retry = time.After(retryDelay)
		}
	}
}

// copy appends the lines that the file lacks, until the container's run has ended.
func (c *Copier) copy(ctx context.Context, s executor.Snapshot, f *file) (err error) {
	if f.maxSize, f.maxFiles, err = s.LogRotation(); err != nil {
		return err
	}
	if err := f.open(); err != nil {
		return fmt.Errorf("open %s: %w", f.path, err)
	}
	err = c.Containers.Logs(ctx, s.ID, jail.LogQuery{Follow: true}, f.add)
	return errors.Join(err, f.out.Close())
}
