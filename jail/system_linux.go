// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"os"

	"satld/internal/host/command"
	"satld/internal/host/finding"
	"satld/internal/host/platform"
	"satld/jail/internal/oci"
	"satld/jail/internal/ocijail"
	"satld/jail/internal/runc"
)

func newSystem(ctx context.Context, cfg Config, dir oci.StateDir, memoryDir string) (oci.System, error) {
	if platform.OS == "freebsd" {
		return ocijail.New(ctx, dir, memoryDir, cfg.RuntimePath, cfg.shimCommand(), cfg.Logger)
	}
	return runc.New(ctx, dir, memoryDir, cfg.RuntimePath, cfg.InitPath, cfg.Logger)
}

// checkSystem returns the findings of a host with the runtime at path. The first is about the runtime.
func checkSystem(ctx context.Context, path string) []finding.Finding {
	if platform.OS == "freebsd" {
		return ocijail.Check(ctx, path)
	}
	out := runc.Check(ctx, path)
	if self, err := os.Executable(); err != nil {
		out = append(out, oci.RuntimeTopic.Unchecked(err))
	} else if command.FindSatlInit(self) == "" {
		out = append(out, oci.RuntimeTopic.Failure("satl-init is not installed beside "+self+": install satld again", ""))
	}
	return out
}

// StillRunning returns the shims that hold containers of a daemon's state directory. It asks the
// system, and does not depend on the content of the directory.
func StillRunning(ctx context.Context, stateDir string) ([]string, error) {
	if platform.OS == "freebsd" {
		return ocijail.StillRunning(ctx, stateDir)
	}
	return runc.StillRunning(stateDir)
}
