// SPDX-License-Identifier: BSD-2-Clause

package runc

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"

	specs "github.com/opencontainers/runtime-spec/specs-go"

	"satld/internal/util/fault"
	"satld/jail/internal/oci"
)

func namespaces(spec oci.Spec) []specs.LinuxNamespace {
	var ns []specs.LinuxNamespace
	add := func(kind specs.LinuxNamespaceType, host bool, path string) {
		if !host {
			ns = append(ns, specs.LinuxNamespace{Type: kind, Path: path})
		}
	}
	add(specs.PIDNamespace, spec.PID.Host, spec.PID.Path)
	add(specs.IPCNamespace, spec.IPC.Host, spec.IPC.Path)
	add(specs.UTSNamespace, spec.HostUTS, "")
	add(specs.MountNamespace, false, "")
	add(specs.CgroupNamespace, spec.HostCgroups, "")
	add(specs.NetworkNamespace, spec.HostNetwork, spec.NetNS)
	return ns
}

// shmDir returns the directory that is the /dev/shm of a container which shares it.
func (r runc) shmDir(id string) string { return filepath.Join(r.shared, id) }

// shareMounts replaces the standard mount of /dev/shm by that of the host or of another
// container. The content of /dev/mqueue depends on the IPC namespace alone.
func (r runc) shareMounts(spec oci.Spec, std []specs.Mount) []specs.Mount {
	source := ""
	switch {
	case spec.IPC.Host:
		source = "/dev/shm"
	case spec.IPC.Of != "":
		source = r.shmDir(spec.IPC.Of)
	case spec.ShareIPC:
		source = r.shmDir(spec.ID)
	case spec.NoShm:
		return slices.DeleteFunc(std, func(m specs.Mount) bool { return m.Destination == "/dev/shm" })
	}
	for i, m := range std {
		if m.Destination == "/dev/shm" && source != "" {
			std[i] = specs.Mount{Destination: m.Destination, Type: "bind", Source: source, Options: []string{"rbind", "rprivate"}}
		}
	}
	return std
}

// CheckSysctls returns an error for sysctls that a container does not have for itself. The texts
// are runc's, which users of Docker know.
func CheckSysctls(sysctls map[string]string, hostNetwork, hostIPC, hostUTS bool) error {
	for _, name := range slices.Sorted(maps.Keys(sysctls)) {
		switch {
		case strings.HasPrefix(name, "net."):
			if hostNetwork {
				return fault.Invalid("sysctl %q not allowed in host network namespace", name)
			}
		case strings.HasPrefix(name, "fs.mqueue."), slices.Contains(ipcSysctls, name):
			if hostIPC {
				return fault.Invalid("sysctl %q is not allowed in the hosts ipc namespace", name)
			}
		case name != "kernel.domainname" || hostUTS:
			return fault.Invalid("sysctl %q is not in a separate kernel namespace", name)
		}
	}
	return nil
}

// ipcSysctls are the sysctls of an IPC namespace, besides fs.mqueue.* (namespaces(7)).
var ipcSysctls = []string{
	"kernel.msgmax", "kernel.msgmnb", "kernel.msgmni", "kernel.sem",
	"kernel.shmall", "kernel.shmmax", "kernel.shmmni", "kernel.shm_rmid_forced",
}

// sysctls returns the spec's sysctls and Docker's defaults: any user may listen on any port
// and ping. They are safe, because they only apply to the container's own network. One more
// sets the domain name, for which runc 1.1 has no field.
func (r runc) sysctls(spec oci.Spec) map[string]string {
	all := make(map[string]string)
	if !spec.HostNetwork && !spec.JoinedNetwork {
		maps.Copy(all, r.host.netSysctls)
	}
	if spec.Domainname != "" && !spec.HostUTS {
		all["kernel.domainname"] = spec.Domainname
	}
	maps.Copy(all, spec.Sysctls)
	if len(all) == 0 {
		return nil
	}
	return all
}
