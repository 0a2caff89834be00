// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"

	"satld/cluster"
	"satld/cmd/satld/internal/zfslayout"
	"satld/image"
	"satld/internal/host/finding"
	"satld/internal/host/platform"
	"satld/jail"
	"satld/traffic/forward"
	"satld/traffic/resolver"
)

const datasetTopic finding.Topic = "dataset"

func (c Config) findStateDir(ctx context.Context, log *slog.Logger) (zfslayout.Dir, error) {
	root := c.ZFSRoot
	if root == image.ZFSOff {
		root = ""
	}
	return zfslayout.Find(ctx, c.StateDir, root, log)
}

// mountState puts the right dataset at the state directory, before anything reads it. Only the default directory gets a
// new one automatically, because scripts may delete a custom directory with rm.
func (c Config) mountState(ctx context.Context, log *slog.Logger) error {
	if platform.OS != "freebsd" {
		return nil
	}
	dir, err := c.findStateDir(ctx, log)
	if err != nil || dir.Dataset() == "" {
		return err
	}
	if dir.HasOwnDataset() {
		return dir.Uncover(ctx)
	}
	if empty, err := dir.Empty(); err != nil || !empty {
		return err
	}
	if dir.Moved() {
		return dir.Provide(ctx)
	}
	if c.teardown || c.StateDir != defaults(platform.OS).StateDir || c.ZFSRoot == image.ZFSOff {
		return nil
	}
	if err := checkStateNotLost(ctx, c.StateDir, log); err != nil {
		return err
	}
	if err = dir.Provide(ctx); errors.Is(err, zfslayout.ErrNotCreated) && c.ZFSRoot == "" {
		log.Warn("using a plain directory", "err", err)
		return nil
	}
	return err
}

// checkDataset warns of a state directory in the boot environment.
func (c Config) checkDataset(ctx context.Context) []finding.Finding {
	if platform.OS != "freebsd" {
		return nil
	}
	dir, err := c.findStateDir(ctx, nil)
	switch {
	case err != nil:
		return []finding.Finding{datasetTopic.Unchecked(err)}
	case dir.Dataset() == "":
		return nil
	case dir.HasOwnDataset() && dir.Moved():
		return []finding.Finding{datasetTopic.Note(fmt.Sprintf("%s has moved to %s: when your services work, delete the original, %s", c.StateDir, dir.Dataset(), dir.Original()), "")}
	case !dir.InBootEnvironment():
		return []finding.Finding{datasetTopic.OK(fmt.Sprintf("%s is on %s, outside the boot environment", c.StateDir, dir.Dataset()))}
	}
	if empty, err := dir.Empty(); err == nil && empty { // only root can read one that is in use
		return []finding.Finding{datasetTopic.Note(c.StateDir+" has no dataset of its own yet", "satld dataset")}
	}
	return []finding.Finding{datasetTopic.Warning(
		fmt.Sprintf("%s is in the boot environment %s: booting an older one rolls back services and volumes. Moving it stops this node's tasks", c.StateDir, dir.Dataset()),
		"satld shutdown && service satld stop && satld dataset; service satld start")}
}

// giveDataset is `satld dataset`.
func giveDataset(cfg Config, stdout, stderr io.Writer) error {
	if platform.OS != "freebsd" {
		return errors.New("satld uses ZFS only on FreeBSD")
	}
	log, err := newLogger(stderr, cfg.LogLevel, cfg.LogFormat)
	if err != nil {
		return err
	}
	ctx := context.Background()
	if err := cfg.moveState(ctx, log); err != nil {
		return err
	}
	dir, err := cfg.findStateDir(ctx, log)
	if err != nil {
		return err
	}
	fmt.Fprintf(stdout, "%s is on dataset %s.\n", cfg.StateDir, dir.Dataset())
	if dir.Moved() {
		fmt.Fprintf(stdout, "Start satld. When your services work, delete the original, %s.\n", dir.Original())
	}
	return nil
}

// moveState gives the state directory a dataset, unless it has one.
func (c Config) moveState(ctx context.Context, log *slog.Logger) error {
	dir, err := c.findStateDir(ctx, log)
	switch {
	case err != nil:
		return err
	case dir.Dataset() == "":
		return fmt.Errorf("%s is not on ZFS", c.StateDir)
	case dir.HasOwnDataset() && dir.InBootEnvironment():
		return fmt.Errorf("%s has the dataset %s: take that out of the boot environment with zfs rename", c.StateDir, dir.Dataset())
	case dir.HasOwnDataset():
		return nil
	}
	empty, err := dir.Empty()
	if err != nil {
		return err
	}
	if empty && !dir.Moved() {
		if err := checkStateNotLost(ctx, c.StateDir, log); err != nil {
			return err
		}
	}
	if empty {
		return dir.Provide(ctx)
	}
	unlock, err := cluster.LockState(c.StateDir)
	if err != nil {
		return err
	}
	defer unlock()
	if err := c.endShims(ctx, log); err != nil {
		return err
	}
	return dir.Move(ctx)
}

// endShims ends the processes that a stopped daemon has left in the state directory, unless containers run.
func (c Config) endShims(ctx context.Context, log *slog.Logger) error {
	running, err := jail.StillRunning(ctx, c.StateDir)
	if err != nil {
		return err
	}
	if len(running) > 0 {
		return fmt.Errorf("containers are running (%s): start satld, run satld shutdown, and stop satld again", strings.Join(running, ", "))
	}
	runtime, err := jail.Open(ctx, jail.Config{StateDir: c.StateDir, RuntimePath: c.Runtime, Logger: log})
	if err != nil {
		return err
	}
	return errors.Join(forward.Release(ctx, runtime), resolver.Release(ctx, runtime), runtime.Close())
}
