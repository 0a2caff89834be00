// SPDX-License-Identifier: BSD-2-Clause

package runc

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"satld/internal/host/command"
	"satld/internal/host/finding"
	"satld/internal/host/oom"
	"satld/jail/cgroup"
	"satld/jail/internal/oci"
	"satld/jail/seccomp"
)

// New returns the system for Linux. path is that of runc, and initPath that of satl-init.
func New(ctx context.Context, dir oci.StateDir, memoryDir, path, initPath string, log *slog.Logger) (oci.System, error) {
	flavor, version := checkRunc(ctx, path)
	oomScore, err := oom.TaskScore()
	if err != nil {
		return oci.System{}, err
	}
	d := runc{
		path: path, flavor: flavor, root: dir.Runtime(), initPath: initPath, shared: filepath.Join(string(dir.Dir), "shm"),
		host: hostFacts{
			devicesAt: devicesAt, deviceNumber: deviceNumber, netSysctls: netSysctls(), swapLimits: cgroup.Supported().Swap,
			capBounding: capBounding(), masked: maskedOfHost(), devices: devicesOfHost(),
			seccomp: seccomp.Config, noSeccomp: lacksSeccomp(ctx, path),
			readOnlyAll: canMountReadOnlyAll(), oomScore: oomScore,
		},
	}
	p, err := newNSProber(dir, initPath)
	if err != nil {
		return oci.System{}, err
	}
	h := linuxHost{driver: d, runtime: version, dir: dir, memoryDir: memoryDir, groupsDir: filepath.Join(string(dir.Dir), "cgroups"), log: log}
	return oci.System{Driver: d, Host: h, Prober: p}, nil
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
	out, err := command.Run(ctx, command.Command{Argv: []string{path, "features"}, Timeout: oci.RuntimeLimit})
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

const seccompTopic finding.Topic = "seccomp"

// checkRunc returns which runtime is at path, and its version or why it does not run.
func checkRunc(ctx context.Context, path string) (flavor, finding.Finding) {
	out, err := command.Run(ctx, command.New(path, "--version"))
	if err != nil {
		return "", oci.RuntimeTopic.Failure("the runtime does not run: "+err.Error(), finding.InstallCommand("runc"))
	}
	version, _, _ := strings.Cut(out, "\n")
	name, _, _ := strings.Cut(version, " ")
	if flavor(name) == flavorCrun {
		if hybrid := hybridControllers(os.DirFS("/")); hybrid != "" {
			return flavorCrun, oci.RuntimeTopic.Failure("containers cannot be started: crun refuses a host that has cgroup v1 beside a v2 with controllers ("+hybrid+"); "+
				"use runc, or boot with systemd.unified_cgroup_hierarchy=1", "")
		}
	}
	return flavor(name), oci.RuntimeTopic.OK(path + ": " + version)
}

// hybridControllers returns the controllers of a cgroup v2 that is mounted beside v1, or "".
func hybridControllers(root fs.FS) string {
	list, _ := fs.ReadFile(root, "sys/fs/cgroup/unified/cgroup.controllers") // missing on other hosts
	if _, err := fs.Stat(root, "sys/fs/cgroup/cgroup.controllers"); err == nil {
		return "" // v2 alone, with a group of that name
	}
	return strings.TrimSpace(string(list))
}

func (h linuxHost) Findings() []finding.Finding {
	filter := seccompTopic.OK("the system calls of containers are filtered")
	if why := h.driver.host.noSeccomp; why != "" {
		filter = seccompTopic.Warning("containers run without a seccomp profile: "+why, "")
	}
	return append([]finding.Finding{h.runtime, cgroup.Check(), filter}, checkAppArmor(os.DirFS("/"))...)
}

// Check returns the findings of a host with runc at path. The first is about runc.
func Check(ctx context.Context, path string) []finding.Finding {
	_, version := checkRunc(ctx, path)
	return linuxHost{runtime: version, driver: runc{host: hostFacts{noSeccomp: lacksSeccomp(ctx, path)}}}.Findings()
}
