// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/executor"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/taskopts"
	"satld/jail/seccomp"
	"satld/network"
)

// hostAccessWarnings warns if keys of a Compose file give a service access to its host that it has not had. Releases
// before 0.5.0 ignore them, so the file may be unchanged. A new service, for which current is nil, gets what its file asks for.
func hostAccessWarnings(current *api.Service, next *api.ServiceSpec) []string {
	if current == nil {
		return nil
	}
	had := hostAccess(&current.Spec)
	gained := slices.DeleteFunc(hostAccess(next), func(key string) bool { return slices.Contains(had, key) })
	if len(gained) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("service %s gets more access to its host than before: %s", next.Annotations.Name, strings.Join(gained, ", "))}
}

// hostAccess lists the keys that weaken the isolation of a service's tasks.
func hostAccess(spec *api.ServiceSpec) (keys []string) {
	add := func(when bool, key string) {
		if when {
			keys = append(keys, key)
		}
	}
	for _, n := range spec.Task.Networks {
		add(n.Target == network.HostID && spec.Annotations.Labels[dockerlabel.Stack] != "", "network_mode host")
	}
	o, _ := taskopts.Of(spec.Task.GetContainer().Labels) // invalid options give no access
	add(o.Privileged, "privileged")
	add(o.PID.IsHost(), "pid host")
	add(o.IPC.IsHost(), "ipc host")
	add(o.UTS.IsHost(), "uts host")
	add(o.Cgroup.IsHost(), "cgroup host")
	add(o.CgroupParent != "", "cgroup_parent "+o.CgroupParent)
	for _, d := range o.Devices {
		keys = append(keys, fmt.Sprintf("devices %s (%s)", d.PathOnHost, d.CgroupPermissions))
	}
	for _, rule := range o.DeviceCgroupRules {
		keys = append(keys, "device_cgroup_rules "+rule)
	}
	for _, option := range o.SecurityOpt {
		name, profile := executor.SecurityOption(option)
		if profile != seccomp.Unconfined {
			profile = "with a profile of its own"
		}
		add(name == "seccomp", "security_opt seccomp "+profile)
	}
	return keys
}
