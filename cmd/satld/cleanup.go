// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"satld/executor"
	"satld/gateway"
	"satld/internal/host/platform"
	"satld/network"
	"satld/traffic"
	"satld/traffic/forward"
	"satld/traffic/resolver"
	"satld/volume"
)

// cleanupTimeout limits each step of `satld cleanup`: opening the host, and removing
// containers, packet filter rules and interfaces.
const cleanupTimeout = 2 * time.Minute

// noGraceFlag is the only flag of `satld cleanup` that the daemon lacks.
const noGraceFlag = "--no-grace"

// cleanupCommand is `satld cleanup`.
func cleanupCommand(args []string, _, _ io.Writer) error {
	graceful := !slices.Contains(args, noGraceFlag)
	cfg, err := load(platform.OS, slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return arg == noGraceFlag }))
	if err != nil {
		return err
	}
	return cleanup(context.Background(), cfg, graceful)
}

// cleanup removes all containers of a stopped daemon, and everything that it created
// outside its state directory: processes, mounts, interfaces, namespaces and rules. The
// store, the images and the volumes stay, and cleanup says where the volumes are. If the
// daemon is started again, it starts the tasks of the services again.
//
// If a step fails, cleanup continues with the next one. The error lists everything that
// is left; cleanup can be run again to remove it.
func cleanup(ctx context.Context, cfg Config, graceful bool) (err error) {
	if _, err := os.Stat(cfg.StateDir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	log, err := newLogger(os.Stderr, cfg.LogLevel, cfg.LogFormat)
	if err != nil {
		return err
	}
	var left error
	// If the packet filter is not available, remove everything else.
	openRedirector := func(ctx context.Context, cfg Config, networks *network.Manager, log *slog.Logger) (traffic.Redirector, error) {
		r, err := newRedirector(ctx, cfg, networks, log)
		if err != nil {
			left = fmt.Errorf("rules may be left in the packet filter: %w", err)
			return traffic.NoRedirector{}, nil
		}
		return r, nil
	}
	cfg.teardown = true
	opening, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()
	h, err := openHost(opening, cfg, log, openRedirector)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, h.close()) }()
	if graceful { // while names and ports still work
		if err := executor.StopUnattended(ctx, cfg.StateDir, h.runtime, time.Duration(cfg.ShutdownTimeout), log); err != nil {
			log.Warn("cannot stop all containers gracefully; killing the rest", "err", err)
		}
	}
	for _, remove := range []func(context.Context) error{
		func(ctx context.Context) error { return gateway.Stop(ctx, cfg.StateDir) },
		func(ctx context.Context) error { return forward.Release(ctx, h.runtime) },
		func(ctx context.Context) error { return resolver.Release(ctx, h.runtime) },
		func(ctx context.Context) error {
			return executor.Purge(ctx, cfg.StateDir, h.runtime, h.images, h.networks)
		},
		func(context.Context) error { return executor.PurgeAPISocket(cfg.Socket) },
		cfg.removeJSONLogs,
		h.images.BuildRoots().Clear,
		h.redirect.Clear,
		h.networks.Destroy,
		func(ctx context.Context) error { return keepVolumes(ctx, cfg, h.images.ZFSRoot(), log) },
	} {
		ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
		left = errors.Join(left, remove(ctx))
		cancel()
	}
	if left != nil {
		return fmt.Errorf("cleanup is incomplete, run it again when the causes are fixed:\n%w", left)
	}
	return nil
}

// keepVolumes unmounts the volumes, whose containers are gone, and logs where their data is.
func keepVolumes(ctx context.Context, cfg Config, zfsRoot string, log *slog.Logger) error {
	store, err := volume.Open(volume.Config{StateDir: cfg.StateDir, ZFSRoot: zfsRoot, Logger: log})
	if err != nil {
		return err
	}
	if err := store.Missing(); err != nil {
		log.Warn("volumes are kept, but cannot be listed", "err", err)
	}
	var names []string
	for _, v := range store.List() {
		names = append(names, v.Name)
	}
	if len(names) > 0 {
		log.Info("volumes are kept", "directory", store.Dir(), "volumes", strings.Join(names, " "))
	}
	return store.UnmountAll(ctx)
}
