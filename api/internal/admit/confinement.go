// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"os"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/cluster/objects"
	"satld/executor"
	"satld/internal/host/platform"
	"satld/internal/model/taskopts"
	"satld/internal/util/fault"
	"satld/jail/seccomp"
	"satld/orchestrator"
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

// checkLinuxNodes refuses the security options that a manager on FreeBSD would drop, if a task may run on a node
// with Linux, where they would confine it. It must run before admitOptions. A draft lacks the platforms of its image, which may exclude such nodes.
func (c *Change) checkLinuxNodes() error {
	if platform.OS == "linux" || c.request.purpose == Draft || c.spec.TaskTemplate.ContainerSpec == nil {
		return nil
	}
	options, _ := taskopts.Of(c.spec.TaskTemplate.ContainerSpec.Labels) // admitOptions reports the error
	i := slices.IndexFunc(options.SecurityOpt, confinesOnLinux)
	if i < 0 {
		return nil
	}
	for _, n := range objects.Nodes(c.k.Cluster) {
		if mayRunOnLinux(c.spec.TaskTemplate.Placement, n) {
			name, _ := executor.SecurityOption(options.SecurityOpt[i]) // its value may be a whole profile
			return inStack(c.spec, under("security_opt", fault.NotSupported("%s would confine the task on node %s, which runs Linux, but a manager on FreeBSD cannot apply it. "+
				"Deploy through a manager that runs Linux, add the constraint node.platform.os==freebsd, or remove the option", name, objects.HostName(n))))
		}
	}
	return nil
}

func confinesOnLinux(option string) bool {
	switch name, value := executor.SecurityOption(option); name {
	case "no-new-privileges":
		return value != "false"
	case "seccomp":
		return value != seccomp.Unconfined && value != seccomp.Builtin // a task has that profile anyway
	}
	return false
}

// mayRunOnLinux reports whether a node runs Linux, and a placement allows it. That may be nil.
func mayRunOnLinux(p *swarm.Placement, n *api.Node) bool {
	if n.Description == nil || n.Description.Platform == nil || n.Description.Platform.OS != "linux" {
		return false
	}
	if p == nil {
		return true
	}
	hasImage := len(p.Platforms) == 0 || slices.ContainsFunc(p.Platforms, func(of swarm.Platform) bool { return of.OS == "" || of.OS == "linux" })
	return hasImage && orchestrator.Allows(&api.Placement{Constraints: p.Constraints}, n)
}
