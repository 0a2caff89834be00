// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"

	"satld/internal/host/finding"
	"satld/internal/host/platform"
	"satld/jail/internal/oci"
)

// runtimeName returns the name of the platform's runtime and of its package.
func runtimeName() string {
	if platform.OS == "freebsd" {
		return "ocijail"
	}
	return "runc"
}

// LinuxRuntime returns the name of the default runtime on Linux: runc, or crun if only that is installed.
func LinuxRuntime() string {
	return linuxRuntimeIn("", "/usr/sbin", "/usr/local/sbin", "/usr/local/bin") // a user's PATH may lack these
}

// linuxRuntimeIn looks in some directories; "" stands for those of PATH.
func linuxRuntimeIn(dirs ...string) string {
	installed := func(name string) bool {
		return slices.ContainsFunc(dirs, func(dir string) bool {
			_, err := exec.LookPath(filepath.Join(dir, name))
			return err == nil
		})
	}
	if !installed("runc") && installed("crun") {
		return "crun"
	}
	return "runc"
}

// CheckRuntime returns an error if there is no container runtime at path, or in
// PATH if path is empty.
func CheckRuntime(path string) error {
	_, err := findRuntime(path)
	return err
}

func findRuntime(path string) (string, error) {
	name := runtimeName()
	path = cmp.Or(path, name)
	found, err := exec.LookPath(path)
	if err != nil && path == name {
		// rc(8) starts daemons with a PATH that lacks the directories of packages.
		if local, localErr := exec.LookPath(filepath.Join("/usr/local/bin", path)); localErr == nil {
			found, err = local, nil
		}
	}
	if err != nil {
		return "", fmt.Errorf("find container runtime %s: %w; install it (%s) or give its path with --runtime", name, err, finding.InstallCommand(name))
	}
	if found, err = filepath.Abs(found); err != nil {
		return "", fmt.Errorf("find container runtime: %w", err)
	}
	return found, nil
}

// JailRemains reports whether a jail with this name exists, alive or dying, or mounts of its
// run remain below its root. Until then the root can be neither unmounted nor destroyed.
// JailRemains also retries the outstanding cleanup. It can be called after Forget. On Linux it
// returns false.
func (m *Manager) JailRemains(ctx context.Context, id string) (bool, error) {
	if err := oci.CheckID(id); err != nil {
		return false, err
	}
	return m.host.JailRemains(ctx, id)
}

// RunsLinux implements Runtime.
func (m *Manager) RunsLinux(ctx context.Context) error { return m.host.RunsLinux(ctx) }

// SecurityOptions returns what confines containers by default, in the format of
// `docker info`: "name=seccomp,profile=builtin".
func (m *Manager) SecurityOptions() []string { return m.host.SecurityOptions() }

// JailName returns the name of a container's jail, or "" where containers are not
// jails.
func (m *Manager) JailName(id string) string {
	if platform.OS == "freebsd" {
		return id
	}
	return ""
}

// Check returns whether this host can run containers with the runtime at path, or in PATH if path is
// empty. It changes nothing and needs no Manager.
func Check(ctx context.Context, path string) []finding.Finding {
	found, err := findRuntime(path)
	out := checkSystem(ctx, found)
	if err != nil {
		out[0] = oci.RuntimeTopic.Failure(err.Error(), finding.InstallCommand(runtimeName()))
	}
	return out
}

// Findings returns the results of Check. It runs no program.
func (m *Manager) Findings() []finding.Finding { return m.host.Findings() }
