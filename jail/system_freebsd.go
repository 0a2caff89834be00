// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"

	"satld/jail/internal/oci"
	"satld/jail/internal/ocijail"
)

func newSystem(ctx context.Context, cfg Config, dir oci.StateDir, memoryDir string) (oci.System, error) {
	return ocijail.New(ctx, dir, memoryDir, cfg.RuntimePath, cfg.shimCommand(), cfg.Logger)
}

// checkSystem returns the findings of a host with the runtime at path. The first is about the runtime.
var checkSystem = ocijail.Check

// StillRunning returns the names of running containers that have their roots in a daemon's
// state directory. It asks the system, and does not depend on the content of the directory.
func StillRunning(ctx context.Context, stateDir string) ([]string, error) {
	return ocijail.StillRunning(ctx, stateDir)
}
