// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"satld/internal/bsdsys"
)

// runningJails returns the jails that have their roots in a daemon's state directory.
func runningJails(ctx context.Context, stateDir string) (names []string, err error) {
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
