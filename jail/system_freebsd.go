// SPDX-License-Identifier: BSD-2-Clause

package jail

import "context"

func newSystem(ctx context.Context, cfg Config, dir stateDir, memoryDir string) (system, error) {
	return newJailSystem(ctx, cfg, dir, memoryDir)
}

// checkSystem returns the findings of a host with the runtime at path. The first is about the runtime.
var checkSystem = checkJails

// StillRunning returns the names of running containers that have their roots in a daemon's
// state directory. It asks the system, and does not depend on the content of the directory.
func StillRunning(ctx context.Context, stateDir string) ([]string, error) {
	return runningJails(ctx, stateDir)
}
