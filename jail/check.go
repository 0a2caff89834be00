// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"satld/internal/host/finding"
	"satld/internal/host/platform"
	"satld/jail/internal/ocijail"
)

// Check returns the error that Create would return for the user, devices and options of a spec. It runs no
// program of the container, and neither mounts nor changes the sources of its mounts.
func (m *Manager) Check(ctx context.Context, spec Spec) error {
	if err := checkSpec(spec); err != nil {
		return err
	}
	if why, _ := m.shim.Unavailable(); why != nil {
		return why
	}
	who, err := lookupUser(spec.Rootfs, spec.User, spec.Groups)
	if err != nil {
		return err
	}
	if _, err := m.driver.Config(spec, who); err != nil {
		return err
	}
	if err := m.host.Check(ctx, spec); err != nil {
		return err
	}
	// A jail would take the tunnels of its predecessor, and hold the root while it is dying.
	if platform.OS != "linux" || !needsTrial(spec) {
		return nil
	}
	trial := trialOf(spec)
	if _, err := m.Create(ctx, trial); err != nil {
		return err
	}
	cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupLimit)
	defer cancel()
	if err := m.Delete(cleanup, trial.ID); err != nil {
		return err
	}
	return m.Forget(cleanup, trial.ID)
}

// HasDevice reports whether this host has the device at a path, or creates it for a container.
func HasDevice(name string) bool {
	if platform.OS == "freebsd" {
		return ocijail.FindDevices(Spec{Devices: []Device{{Host: name}}}) == nil
	}
	_, err := os.Stat(name)
	return err == nil
}

// CheckDevices returns whether the host's rules hide its devices from containers. They can change at
// any time, so it runs tools, unlike Manager.Findings.
func CheckDevices(ctx context.Context) []finding.Finding {
	if platform.OS != "freebsd" {
		return nil
	}
	return ocijail.CheckDevfs(ctx)
}

// needsTrial reports whether a spec has options that only the kernel can judge.
func needsTrial(spec Spec) bool {
	hasTmpfsOptions := slices.ContainsFunc(spec.Mounts, func(m Mount) bool { return m.Type == "tmpfs" && len(m.Options) > 0 })
	return hasTmpfsOptions || len(spec.Sysctls) > 0 || len(spec.Ulimits) > 0 || spec.CPUs != ""
}

// trialOf returns a container with the options of spec, but without its data and interfaces. It is never started.
// If the daemon ends meanwhile, the next one removes it as a stray.
func trialOf(spec Spec) Spec {
	trial := spec
	trial.ID, trial.Log, trial.Syslog = "trial_"+spec.ID, "", nil
	trial.Args, trial.Cwd = []string{"/proc/self/exe"}, "/" // its own program may be in a volume
	trial.Mounts, trial.Files, trial.NetNS = nil, nil, ""
	for i, m := range spec.Mounts {
		if m.Type == "tmpfs" {
			m.Target = fmt.Sprint("/dev/trial", i, path.Clean(m.Target)) // which leaves nothing in the root
			trial.Mounts = append(trial.Mounts, m)
		}
	}
	trial.Sysctls = maps.Clone(spec.Sysctls)
	maps.DeleteFunc(trial.Sysctls, func(name, _ string) bool { return strings.Contains(name, ".eth") })
	return trial
}
