// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"satld/internal/command"
	"satld/internal/platform"
	"satld/jail/cgroup"
	"satld/jail/seccomp"

	"golang.org/x/sys/unix"
)

func newSystem(ctx context.Context, cfg Config, dir stateDir, memoryDir string) (system, error) {
	if platform.OS == "freebsd" {
		return newJailSystem(ctx, cfg, dir, memoryDir)
	}
	d := runc{
		path: cfg.RuntimePath, root: dir.runtime(), initPath: cfg.InitPath, shared: filepath.Join(string(dir.Dir), "shm"),
		host: hostFacts{
			devicesAt: devicesAt, deviceNumber: deviceNumber, netSysctls: netSysctls(), swapLimits: cgroup.Supported().Swap,
			capBounding: capBounding(), masked: maskedOfHost(), devices: devicesOfHost(),
			seccomp: seccomp.Config, noSeccomp: lacksSeccomp(ctx, cfg.RuntimePath),
			readOnlyAll: canMountReadOnlyAll(),
		},
	}
	p, err := newNSProber(dir, cfg.InitPath)
	if err != nil {
		return system{}, err
	}
	h := linuxHost{driver: d, runtime: checkRunc(ctx, d.path), dir: dir, memoryDir: memoryDir, groupsDir: filepath.Join(string(dir.Dir), "cgroups"), log: cfg.Logger}
	return system{driver: d, host: h, prober: p}, nil
}

// lacksSeccomp returns why the kernel or runc cannot filter system calls, or "". runc may have been built
// without libseccomp. Versions before 1.1 do not report this.
func lacksSeccomp(ctx context.Context, path string) string {
	if why := seccomp.Missing(); why != "" {
		return why
	}
	var features struct {
		Linux *struct{ Seccomp *struct{ Enabled bool } }
	}
	out, err := command.Run(ctx, command.Command{Argv: []string{path, "features"}, Timeout: runtimeLimit})
	if err != nil || json.Unmarshal([]byte(out), &features) != nil || features.Linux == nil {
		return ""
	}
	if s := features.Linux.Seccomp; s == nil || !s.Enabled {
		return path + " was built without seccomp"
	}
	return ""
}

// capBounding returns the daemon's capability bounding set, or all capabilities if it
// cannot be read.
func capBounding() uint64 {
	b, err := os.ReadFile("/proc/self/status")
	if err == nil {
		for line := range strings.Lines(string(b)) {
			if rest, ok := strings.CutPrefix(line, "CapBnd:"); ok {
				if mask, err := strconv.ParseUint(strings.TrimSpace(rest), 16, 64); err == nil {
					return mask
				}
			}
		}
	}
	return ^uint64(0)
}

// maskedOfHost returns paths that Docker masks where they exist (GHSA-jq35-85cj-fj4p).
func maskedOfHost() []string {
	paths, _ := filepath.Glob("/sys/devices/system/cpu/cpu[0-9]*/thermal_throttle")
	return paths
}

// canMountReadOnlyAll reports whether the kernel can make a mount read-only together with those
// below it: mount_setattr(2) exists since Linux 5.12.
func canMountReadOnlyAll() bool {
	err := unix.MountSetattr(-1, "", unix.AT_EMPTY_PATH, &unix.MountAttr{})
	return !errors.Is(err, unix.ENOSYS) && !errors.Is(err, unix.EPERM)
}
