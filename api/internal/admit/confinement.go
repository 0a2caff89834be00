// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"os"
	"strings"

	"satld/executor"
	"satld/internal/host/platform"
	"satld/internal/model/taskopts"
	"satld/internal/util/fault"
)

// securityModules says which of Linux's security modules a host enforces.
type securityModules struct{ appArmor, seLinux bool }

// enforcedModules returns those of this host. Tests replace it.
var enforcedModules = func() securityModules {
	has := func(file, value string) bool {
		text, err := os.ReadFile(file) // a kernel without the module lacks the file
		return err == nil && strings.TrimSpace(string(text)) == value
	}
	return securityModules{appArmor: has("/sys/module/apparmor/parameters/enabled", "Y"), seLinux: has("/sys/fs/selinux/enforce", "1")}
}

// lostConfinement returns the refusal of an option that satld cannot apply, if Docker would confine a container with it
// on this host. It returns nil if the option can be dropped.
func lostConfinement(one taskopts.Options, enforced securityModules) error {
	if mode := string(one.NetworkMode); strings.Contains(mode, ":") {
		return fault.NotSupported("%q is not supported, and without it the task's traffic would not pass through that container, such as a VPN. "+
			"Run both programs in one image, or run this project with `docker compose`, whose containers can share a network. "+
			"If they only need to reach each other, remove the key and use their names", mode)
	} else if mode != "" {
		return fault.NotSupported("%q is not supported, and without it the task would be in the project's default network. "+
			"To join a network of that name, declare it with 'external: true', and list it under the service's networks", mode)
	}
	if platform.OS != "linux" { // the other options that confine are features of Linux
		return nil
	}
	for _, option := range one.SecurityOpt {
		const remove = "Remove the option to run the task without it"
		switch name, value := executor.SecurityOption(option); {
		case name == "apparmor" && enforced.appArmor:
			return fault.NotSupported("%q would confine the task, because this host enforces AppArmor, but satld applies no profiles. %s", option, remove)
		case name == "label" && enforced.seLinux && value != "type:spc_t": // that type is unconfined
			return fault.NotSupported("%q would confine the task, because this host enforces SELinux, but satld sets no labels. %s", option, remove)
		case name == "no-new-privileges":
			return fault.Invalid("invalid security option %q: write no-new-privileges:true or no-new-privileges:false", option)
		}
	}
	return nil
}
