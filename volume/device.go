// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
	"satld/internal/host/mounttable"
	"satld/internal/util/fault"
)

// mountTimeout limits a call of mount(8) or umount(8). A file server may answer late.
const mountTimeout = time.Minute

// device is the storage of a volume with the options type, device and o: a file system that is
// mounted while containers run with it. Its data is not satld's, and is never deleted.
type device struct {
	noSnapshots
	kind   string // nfs, tmpfs ...; "none" for a bind mount
	source string
	opts   string // of mount(8), separated by commas
	system string // the operating system
	run    command.Runner
	log    *slog.Logger
}

func newDevice(options map[string]string, system string, run command.Runner, log *slog.Logger) device {
	return device{kind: options["type"], source: options["device"], opts: options["o"], system: system, run: run, log: log}
}

// isDevice reports whether driver options name a file system to mount.
func isDevice(options map[string]string) bool {
	return options["type"] != "" || options["device"] != ""
}

// mountCommand returns the arguments of mount(8) that mount the device at path.
func (d device) mountCommand(path string) ([]string, error) {
	for _, v := range []string{d.kind, d.source, d.opts} {
		if strings.HasPrefix(v, "-") || strings.ContainsRune(v, 0) {
			return nil, fault.Invalid("invalid volume option %q", v)
		}
	}
	kind, opts := d.kind, d.opts
	if d.system == "freebsd" {
		var err error
		if kind, opts, err = freebsdMount(kind, opts); err != nil {
			return nil, err
		}
	}
	argv := []string{"mount", "-t", kind}
	if opts != "" {
		argv = append(argv, "-o", opts)
	}
	return append(argv, d.source, path), nil
}

// freebsdMount translates the type and options of a Linux mount.
func freebsdMount(kind, opts string) (string, string, error) {
	list := strings.Split(opts, ",")
	binds := func(o string) bool { return o == "bind" || o == "rbind" }
	switch {
	case slices.ContainsFunc(list, binds):
		return "nullfs", strings.Join(slices.DeleteFunc(list, binds), ","), nil
	case kind == "tmpfs" || kind == "nfs" || kind == "nullfs":
		return kind, opts, nil
	}
	return "", "", fault.Invalid("volumes of type %q are not supported on FreeBSD: use nfs, tmpfs, or a directory with o=bind", kind)
}

func (d device) create(ctx context.Context, path string) error {
	return directories{}.create(ctx, path)
}

func (d device) mount(ctx context.Context, path string) error {
	if mounted, err := isMounted(path); err != nil || mounted {
		return err
	}
	if err := d.mountOne(ctx, path); err != nil || !d.repeatsChildren() {
		return err
	}
	if err := d.mountChildren(ctx, path); err != nil {
		return errors.Join(err, d.unmount(context.WithoutCancel(ctx), path))
	}
	return nil
}

// repeatsChildren reports whether satld must make a bind mount recursive, because the kernel cannot.
func (d device) repeatsChildren() bool {
	return d.system == "freebsd" && slices.Contains(strings.Split(d.opts, ","), "rbind")
}

// mountChildren mounts the file systems below the source in path, which is STATE/volumes/NAME/_data.
func (d device) mountChildren(ctx context.Context, path string) error {
	mounts, err := bsdsys.Host.Mounts(ctx)
	if err != nil {
		return err
	}
	names, err := mounttable.ChildPaths(mounts, d.source, filepath.Join(path, "../../.."), d.log)
	if err != nil {
		return err
	}
	for _, name := range names {
		child := d
		child.source = filepath.Join(d.source, name)
		if err := child.mountOne(ctx, filepath.Join(path, name)); err != nil {
			return err
		}
	}
	return nil
}

func (d device) mountOne(ctx context.Context, path string) error {
	argv, err := d.mountCommand(path)
	if err != nil {
		return err
	}
	if _, err := d.run(ctx, command.Command{Argv: argv, Timeout: mountTimeout}); err != nil {
		return fmt.Errorf("failed to mount local volume: %w", hidePassword(err, d.opts))
	}
	return nil
}

// check succeeds: only mount can find out whether the device is available.
func (device) check(context.Context, string) error { return nil }

func (d device) unmount(ctx context.Context, path string) error {
	for { // an administrator may have mounted something on top
		points, err := mounttable.MountedBelow(path)
		if err != nil || !slices.Contains(points, path) {
			return err
		}
		point := path
		if d.repeatsChildren() {
			point = points[0] // the deepest
		}
		if _, err := d.run(ctx, command.Command{Argv: []string{"umount", point}, Timeout: mountTimeout}); err != nil {
			return err
		}
	}
}

// destroy removes only the mount point. If something is still mounted there, or is in it, that
// stays and the call fails.
func (d device) destroy(ctx context.Context, path string) error {
	if err := d.unmount(ctx, path); err != nil {
		return err
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// usage returns 0: the data is stored elsewhere.
func (device) usage(context.Context, string) (int64, error) { return 0, nil }

// isMounted reports whether a file system is mounted at path.
func isMounted(path string) (bool, error) {
	points, err := mounttable.MountedBelow(path)
	return slices.Contains(points, path), err
}

// hidePassword removes the password of a file server from an error.
func hidePassword(err error, opts string) error {
	for _, o := range strings.Split(opts, ",") {
		if password, ok := strings.CutPrefix(o, "password="); ok && password != "" {
			return errors.New(strings.ReplaceAll(err.Error(), o, "password=********"))
		}
	}
	return err
}
