// SPDX-License-Identifier: BSD-2-Clause

package finding

import (
	"os/exec"

	"satld/internal/host/platform"
)

// InstallCommand returns the command that installs a package on this host.
func InstallCommand(name string) string {
	if platform.OS == "freebsd" {
		return "pkg install " + name
	}
	for _, c := range [][2]string{{"dnf", "install"}, {"zypper", "install"}, {"apk", "add"}, {"pacman", "-S"}} {
		if _, err := exec.LookPath(c[0]); err == nil {
			return c[0] + " " + c[1] + " " + name
		}
	}
	return "apt-get install " + name
}
