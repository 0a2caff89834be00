// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"path/filepath"
	"slices"

	"satld/internal/fault"
)

// refuseSystemd returns an error if a jail would boot systemd, which ends there without a message.
func refuseSystemd(spec Spec) error {
	if len(spec.Args) == 0 || slices.ContainsFunc(spec.Args, func(a string) bool { return a == "--version" || a == "--help" || a == "--test" }) {
		return nil
	}
	// /sbin/init is usually a link. The runtime reports one that cannot be followed.
	program, err := resolveIn(spec.Rootfs, "/"+spec.Args[0])
	if err == nil && filepath.Base(program) == "systemd" {
		return fault.NotSupported("cannot run %s: systemd needs cgroups and process ID 1, which jails do not have; make the application the entrypoint", spec.Args[0])
	}
	return nil
}
