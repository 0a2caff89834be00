// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"satld/internal/finding"
	"satld/internal/platform"
)

// system contains the parts that differ between platforms.
type system struct {
	driver driver
	host   host
	prober prober
}

// newJailSystem returns the system for FreeBSD, and for the fake FreeBSD of tests.
func newJailSystem(ctx context.Context, cfg Config, dir stateDir, memoryDir string) (system, error) {
	d := ocijail{path: cfg.RuntimePath, root: dir.runtime()}
	h, err := newFreebsdHost(ctx, cfg, dir, d, memoryDir)
	if err != nil {
		return system{}, err
	}
	p, err := newOcijailProber(dir, d)
	if err != nil {
		return system{}, err
	}
	return system{driver: d, host: h, prober: p}, nil
}

// runtimeName returns the name of the platform's runtime and of its package.
func runtimeName() string {
	if platform.OS == "freebsd" {
		return "ocijail"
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
		if local := filepath.Join("/usr/local/bin", path); isProgram(local) {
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

func isProgram(path string) bool {
	st, err := os.Stat(path)
	return err == nil && st.Mode().IsRegular() && st.Mode()&0o111 != 0
}
