// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"satld/cluster"
	"satld/image"
	"satld/jail"
)

// openState creates the state directory if it is missing, makes it private to
// root, and locks it until unlock is called. If an older state exists elsewhere it
// returns an error and changes nothing.
func openState(ctx context.Context, dir string, log *slog.Logger) (unlock func(), err error) {
	format, err := readFormat(dir)
	if err != nil {
		return nil, err
	}
	if err := checkStateNotLost(ctx, dir, log); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return nil, fmt.Errorf("create the state directory: %w", err)
	}
	if err := makePrivate(dir); err != nil {
		return nil, fmt.Errorf("make the state directory private: %w", err)
	}
	if unlock, err = cluster.LockState(dir); err == nil && format != (formatRecord{stateFormat, version}) {
		if err := writeFormat(dir); err != nil { // a daemon must start on a full disk
			log.Warn("cannot record the format of the state directory; the next start retries", "err", err)
		}
	}
	return unlock, err
}

// checkStateNotLost returns an error if the state directory is empty, but an older state
// exists: a file system is mounted over it, or its containers still run. A daemon that
// starts with an empty directory would remove these containers, because it has no record
// of them.
func checkStateNotLost(ctx context.Context, dir string, log *slog.Logger) error {
	if has, err := image.HasState(dir); has || err != nil {
		return err
	}
	point, err := image.Covered(dir)
	if point != "" {
		return fmt.Errorf("the state directory %s is empty, but the file system mounted at %s hides an older one with images and services: "+
			"unmount it and start satld again; to move the state there, stop satld, run satld cleanup, and copy the directory before mounting again", dir, point)
	}
	if err != nil {
		log.Warn("cannot check whether a mount hides an older state directory", "err", err)
	}
	running, err := jail.StillRunning(ctx, dir)
	if err != nil {
		return fmt.Errorf("look for running containers of the state directory %s: %w", dir, err)
	}
	if len(running) > 0 {
		return fmt.Errorf("the state directory %s is empty, but containers of an older one are still running (%s): "+
			"restore the directory or mount its file system; if it is lost, stop the containers or reboot first", dir, strings.Join(running, ", "))
	}
	return nil
}

// makePrivate removes all permissions of group and others from the state directory, and
// from the directories in it that hold roots, layers and records.
//
// Images contain set-uid programs. A user of the host who can run one from the state
// directory becomes root on the host (CVE-2021-41091). Containers do not need these
// permissions, because root mounts their files for them.
func makePrivate(dir string) error {
	dirs := []string{dir}
	for _, parent := range []string{dir, filepath.Join(dir, "images"), filepath.Join(dir, "containers")} {
		entries, err := os.ReadDir(parent)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		for _, e := range entries {
			if e.IsDir() && e.Name()[0] != '.' { // not .zfs or .snap, which belong to the file system
				dirs = append(dirs, filepath.Join(parent, e.Name()))
			}
		}
	}
	for _, d := range dirs {
		st, err := os.Stat(d)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if mode := st.Mode(); mode&0o077 != 0 {
			if err := os.Chmod(d, mode&^0o077); err != nil {
				return err
			}
		}
	}
	return nil
}
