// SPDX-License-Identifier: BSD-2-Clause

package jail

import "context"

func newSystem(ctx context.Context, cfg Config, dir stateDir, memoryDir string) (system, error) {
	return newJailSystem(ctx, cfg, dir, memoryDir)
}

// checkSystem returns the findings of a host with the runtime at path. The first is about the runtime.
var checkSystem = checkJails
