// SPDX-License-Identifier: BSD-2-Clause

package mounttable

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
)

// toolBound bounds one call of mount(8) or umount(8). A busy pool answers late; one that lost its disks never does.
const toolBound = time.Minute

// call runs a tool within toolBound.
func call(ctx context.Context, run command.Runner, argv ...string) (string, error) {
	return run(ctx, command.Command{Argv: argv, Timeout: toolBound})
}

// toolMountedBelow implements MountedBelow on a FreeBSD host. The mount points are in
// the order in which they can be unmounted.
func toolMountedBelow(path string) ([]string, error) {
	mounts, err := bsdsys.Host.Mounts(context.Background())
	if err != nil {
		return nil, err
	}
	return Below(mounts, path), nil
}

// toolUnmountBelow unmounts everything at or below dir by force.
func toolUnmountBelow(dir string) error {
	points, err := toolMountedBelow(dir)
	if err != nil {
		return err
	}
	for _, p := range points {
		if _, err := call(context.Background(), command.Run, "umount", "-f", p); err != nil {
			return err
		}
	}
	return nil
}

// viewPrefix begins the names of the temporary directories of toolWithoutMounts.
const viewPrefix = "satld-view-"

// toolWithoutMounts implements WithoutMounts on a FreeBSD host: a nullfs(5)
// mount shows a single file system without the mounts in it.
func toolWithoutMounts(dir string, look func(view string) error) (err error) {
	private, err := os.MkdirTemp("", viewPrefix) // mode 0700, which the mount does not change
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.Remove(private)) }()
	view := filepath.Join(private, "view")
	if err := os.Mkdir(view, 0o700); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.Remove(view)) }()
	if _, err := call(context.Background(), command.Run, "mount", "-t", "nullfs", "-o", "ro,nosuid,noexec", dir, view); err != nil {
		return err
	}
	defer func() {
		_, unmountErr := call(context.Background(), command.Run, "umount", view)
		err = errors.Join(err, unmountErr)
	}()
	return look(view)
}
