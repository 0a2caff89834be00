// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
)

// tool runs one of FreeBSD's commands and returns its output.
type tool func(ctx context.Context, argv ...string) ([]byte, error)

// toolLimit is the time limit of one command. Most take milliseconds.
const toolLimit = 30 * time.Second

func runTool(ctx context.Context, argv ...string) ([]byte, error) {
	out, err := command.Run(ctx, command.Command{Argv: argv, Timeout: toolLimit})
	if err != nil && !command.Refused(err) {
		return nil, fmt.Errorf("run %w", err)
	}
	return []byte(out), err
}

// jailID returns the ID of the jail with this name, which must exist.
func jailID(ctx context.Context, name string) (int, error) {
	j, found, err := bsdsys.FindJail(ctx, bsdsys.Host, name)
	if err == nil && !found {
		err = fmt.Errorf("no jail named %s", name)
	}
	return j.ID, err
}

// unmount unmounts without force, so processes do not lose open files. The error names the
// busy mount points.
func (t tool) unmount(ctx context.Context, points []string) error {
	var busy []string
	var errs []error
	for _, p := range points {
		if _, err := t(ctx, "umount", p); err != nil {
			busy, errs = append(busy, p), append(errs, err)
		}
	}
	if len(busy) > 0 {
		return fmt.Errorf("still mounted: %s: %w", strings.Join(busy, ", "), errors.Join(errs...))
	}
	return nil
}

// StillRunning returns the jails that have their roots in a daemon's state directory.
func StillRunning(ctx context.Context, stateDir string) (names []string, err error) {
	real, err := filepath.EvalSymlinks(stateDir) // the kernel lists real paths
	if errors.Is(err, fs.ErrNotExist) {
		real, err = stateDir, nil
	}
	if err != nil {
		return nil, err
	}
	all, err := bsdsys.Host.Jails(ctx)
	for _, j := range all {
		if !j.Dying && strings.HasPrefix(j.Path, real+"/containers/") {
			names = append(names, "jail "+j.Name)
		}
	}
	return names, err
}
